/* point.h - parses a point in the log's history, which the user gives as a change id or a time. */
#ifndef CMD_CHANGEAGENT_POINT_H
#define CMD_CHANGEAGENT_POINT_H

#include "cmd/changeagent/args.h"
#include "common/time_parse.h"

/* Parses a time as time_parse does. For a relative time such as -1d, this function asks the cluster
 * for the current time, because the local clock may be wrong. */
bool point_parse_time(const struct args *args, const char *text, uint64_t *ns,
                      char wrong[TIME_PARSE_WRONG_MAX]);

/* Parses `text`, the value of `flag`, into the zeroed `point`. Does nothing if `text` is NULL. A
 * value that consists only of digits is always taken as a change id. Returns false after reporting
 * an error on stderr. */
bool point_read(const struct args *args, const char *flag, const char *text,
                struct ca_point *point);

/* If `point` is a time, replaces it with the id of the last change before that time, or with 0 if
 * there is no such change. Returns EXIT_OK, or the exit code of an error that it has reported. */
int point_resolve(struct ca *ca, struct ca_point *point);

/* Combines point_read and point_resolve: sets `id` from the value of a flag, unless `text` is
 * NULL. */
int point_find_id(struct ca *ca, const struct args *args, const char *flag, const char *text,
                  uint64_t *id);

#endif
