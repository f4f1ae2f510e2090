/* change_variables.h - passes a change to a command in environment variables, which are listed in
 * change_command.h. */
#ifndef CMD_CHANGEAGENT_DATA_CHANGE_VARIABLES_H
#define CMD_CHANGEAGENT_DATA_CHANGE_VARIABLES_H

#include "client/changeagent.h"
#include "common/bytes.h"

/* The environment for the command: this process's environment, plus the variables that describe one
 * change. A zeroed struct is safe to close. */
struct change_variables {
    char **at;         /* ends with NULL */
    struct bytes text; /* storage for the variables that describe the change */
};

void change_variables_open(struct change_variables *variables, const struct ca_row *row,
                           const char *cursor);
void change_variables_close(struct change_variables *variables);

#endif
