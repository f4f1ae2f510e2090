/* change_variables.h - a change as variables of the environment; change_command.h names them. */
#ifndef CMD_CHANGEAGENT_DATA_CHANGE_VARIABLES_H
#define CMD_CHANGEAGENT_DATA_CHANGE_VARIABLES_H

#include "client/changeagent.h"
#include "common/bytes.h"

/* Our environment and the variables of a change. Zeroed is closed. */
struct change_variables {
    char **at;         /* ends with NULL */
    struct bytes text; /* of those of the change */
};

void change_variables_open(struct change_variables *variables, const struct ca_row *row,
                           const char *cursor);
void change_variables_close(struct change_variables *variables);

#endif
