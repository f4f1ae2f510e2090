/* time_parse.h - parses times and durations as people write them. */
#ifndef COMMON_TIME_PARSE_H
#define COMMON_TIME_PARSE_H

#include <stdbool.h>
#include <stdint.h>

/* For help texts and messages. */
#define TIME_PARSE_FORMS "now, -2h, 2026-12-18T14:00Z (without a zone it is UTC) or @1797970000"

/* Gives nanoseconds since 1970, never 0. Accepts "now", a duration before or after `now_ns` (-2h,
 * +1d), a date with or without time and zone (2026-12-18, 2026-12-18 14:00:03.5 +0100; without a
 * zone it is UTC), seconds since 1970 (@1797970000.5, @1e9), and nanoseconds as the server prints
 * them. Other numbers are refused, because they would be nanoseconds near 1970.
 * False: `wrong` gets the reason, and how to write what was probably meant. */
enum { TIME_PARSE_WRONG_MAX = 160 };
bool time_parse(const char *text, uint64_t now_ns, uint64_t *ns, char wrong[TIME_PARSE_WRONG_MAX]);

/* Returns true if `text` is a time that depends on the present, such as "now" or "-2h". */
bool time_is_relative(const char *text);

/* Returns the present for relative times: the local clock, unless it differs from the cluster's
 * time by more than a slow reply can explain. */
uint64_t time_present_ns(uint64_t local_ns, uint64_t cluster_ns);

/* Gives the seconds of a duration: 90s, 1h30m, 2d. False: it is not one, it is 0, or it has a
 * fraction of a second. */
bool duration_parse(const char *text, uint64_t *seconds);

#endif
