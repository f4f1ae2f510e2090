/* quantity.h - PURE: parses durations and sizes with units, such as 1h30m or 50G.
 *
 * Points in time are in time_parse.h. */
#ifndef COMMON_QUANTITY_H
#define COMMON_QUANTITY_H

#include "common/bytes.h"

/* The unit in which a value is stored. */
enum unit { UNIT_NONE, UNIT_NS, UNIT_MS, UNIT_S, UNIT_BYTES, UNIT_MB, UNIT_MIB };

/* Converts a string to a number of `unit`. A number without a suffix is already in that unit.
 *
 * A duration has the suffixes ns, us, ms, s, m, h, d and w, and may have several parts: 1h30m. A
 * size has one suffix, in either case: B; K, M, G, T or KiB, MiB, GiB, TiB for powers of 1024; or
 * kB, MB, GB, TB for powers of 1000. A number with a suffix may have a fraction: 1.5s.
 *
 * Returns false if the text has another form, is too large, or is not a whole number of `unit`. */
bool quantity_parse(struct span text, enum unit unit, uint64_t *value);

/* Like quantity_parse, but the suffix is required. */
bool quantity_parse_suffixed(struct span text, enum unit unit, uint64_t *value);

/* Infers the unit from the name of an option or setting: the name either contains "bytes", or ends
 * in _ms, _s or _mib. The caller must not pass a name in which _s means "per second". */
enum unit unit_of_name(const char *name);

/* Describes the values that are valid for `unit`, for use in error messages. An example is "a whole
 * number of seconds (such as 90 or 7d)". */
const char *unit_describe(enum unit unit);

#endif
