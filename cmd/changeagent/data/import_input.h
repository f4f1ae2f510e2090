/* import_input.h - opens the input of an import as a file of UTF-8 that can be read twice.
 *
 * A pipe, and any input in UTF-16, is first copied to a temporary file. */
#ifndef CMD_CHANGEAGENT_DATA_IMPORT_INPUT_H
#define CMD_CHANGEAGENT_DATA_IMPORT_INPUT_H

#include "common/temporary_file.h"
#include "cmd/changeagent/args.h"

/* Zeroed is closed. */
struct import_input {
    int fd;         /* at its start: `source` or `copy.fd` */
    bool is_stream; /* stdin or a pipe: there is no file next to which the progress can be stored */
    int source;
    struct temporary_file copy;
};

/* Opens `path`, or stdin for "-". Returns EXIT_OK, or the exit code of an error that is reported.
 */
int import_input_open(struct import_input *input, const struct args *args, const char *path);
void import_input_close(struct import_input *input);

#endif
