/* point.h - parses a point in the log's history, which the user gives as a change id or a time. */
#ifndef CMD_CHANGEAGENT_POINT_H
#define CMD_CHANGEAGENT_POINT_H

#include "cmd/changeagent/args.h"
#include "common/time_parse.h"

/* Like time_parse. For a relative time, it asks the cluster what time it is, because the clock of
 * this machine may be wrong. */
bool point_parse_time(const struct args *args, const char *text, uint64_t *ns,
                      char wrong[TIME_PARSE_WRONG_MAX]);

/* Reads the value of a flag into a zeroed point, unless `text` is NULL. Digits are always an id.
 * Returns false after reporting an error on stderr. */
bool point_read(const struct args *args, const char *flag, const char *text,
                struct ca_point *point);

/* Replaces a time by the id of the last change before it, which is 0 if there is none. Returns
 * EXIT_OK, or the exit code of an error that it has reported. */
int point_resolve(struct ca *ca, struct ca_point *point);

/* Combines point_read and point_resolve: sets `id` from the value of a flag, unless `text` is
 * NULL. */
int point_find_id(struct ca *ca, const struct args *args, const char *flag, const char *text,
                  uint64_t *id);

#endif
