/* put_changes.h - reads a file of changes that are to be written in a single put. */
#ifndef CMD_CHANGEAGENT_DATA_PUT_CHANGES_H
#define CMD_CHANGEAGENT_DATA_PUT_CHANGES_H

#include "cmd/changeagent/args.h"

/* A zeroed struct is safe to close. */
struct put_changes {
    struct ca_change *at;
    uint32_t count;
    struct change_line *lines; /* owns the memory that the changes point to */
};

/* Reads the file named by --changes, or stdin if the name is "-". Each line is one change in the
 * format of dump_parse.h. Returns EXIT_OK, or an exit code after reporting an error, including the
 * line number for an invalid line. The caller must close `changes` in either case. */
int put_changes_read(struct ca *ca, const struct args *args, struct put_changes *changes);
void put_changes_close(struct put_changes *changes);

#endif
