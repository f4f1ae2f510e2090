/* put_lines.h - writes each line of a file or pipe as a change, with many writes outstanding. */
#ifndef CMD_CHANGEAGENT_DATA_PUT_LINES_H
#define CMD_CHANGEAGENT_DATA_PUT_LINES_H

#include "cmd/changeagent/data/put_terms.h"

/* Reads lines from `fd` until end of file. Each line is sent as soon as it is complete, as the data
 * of `change` and with the options in `terms`. A line that fails is reported with its number, and
 * the other lines are still written. Returns the exit code of the first failure. */
int put_lines(struct ca *ca, const struct args *args, struct ca_change *change,
              const struct put_terms *terms, int fd);

#endif
