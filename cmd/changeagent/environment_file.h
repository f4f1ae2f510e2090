/* environment_file.h - PURE: checks the EnvironmentFile= of the systemd unit for `sync`, and finds
 * lines and characters that systemd would drop.
 *
 * systemd reads the file as systemd.exec(5) describes, and then splits $SYNC_ARGUMENTS into words.
 * Each of the two steps removes one level of backslashes. The second step does so even inside
 * single quotes. */
#ifndef CMD_CHANGEAGENT_ENVIRONMENT_FILE_H
#define CMD_CHANGEAGENT_ENVIRONMENT_FILE_H

#include "common/bytes.h"

struct environment_finding {
    const char *text; /* a static message with cause and remedy, or NULL if nothing was found */
    unsigned line;
    bool is_error; /* false for a warning */
};

/* Returns the first error, or else the first warning. `lookup` returns the value that systemd has
 * given a variable, or NULL. Where versions of systemd parse a line differently, the check uses
 * `lookup` to see what the installed version did. */
struct environment_finding environment_file_check(struct span text,
                                                  char *(*lookup)(const char *name));

#endif
