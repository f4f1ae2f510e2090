/* put_changes.h - reads a file of changes that are to be written as one. */
#ifndef CMD_CHANGEAGENT_DATA_PUT_CHANGES_H
#define CMD_CHANGEAGENT_DATA_PUT_CHANGES_H

#include "cmd/changeagent/args.h"

/* Zeroed is closed. */
struct put_changes {
    struct ca_change *at;
    uint32_t count;
    struct change_line *lines; /* what the changes point to */
};

/* Reads the file of --changes, or stdin if that is "-": a change in each line, as dump_parse.h has
 * it. Returns EXIT_OK, or the exit code of an error that it has reported, with the number of the
 * line. The caller closes the changes in either case. */
int put_changes_read(struct ca *ca, const struct args *args, struct put_changes *changes);
void put_changes_close(struct put_changes *changes);

#endif
