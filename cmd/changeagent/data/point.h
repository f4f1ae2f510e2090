/* point.h - a point in the past as it is typed: a change id or a time. */
#ifndef CMD_CHANGEAGENT_DATA_POINT_H
#define CMD_CHANGEAGENT_DATA_POINT_H

#include "cmd/changeagent/args.h"

/* Reads the value of a flag into a zeroed point, unless `text` is NULL. Digits are always an id.
 * Returns false after reporting an error on stderr. */
bool point_read(const struct args *args, const char *flag, const char *text,
                struct ca_point *point);

#endif
