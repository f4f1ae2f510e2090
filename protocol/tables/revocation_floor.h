/* revocation_floor.h - PURE: how revocations are dropped from feature level 4 on.
 *
 * Certificate expiry is checked against wall clocks, which can be set back, so it is never safe to
 * simply forget a revocation. Rows are dropped only when the table is full, and the table records a
 * floor: a certificate that expires at or before the floor is invalid whatever the clocks show. The
 * floor is stored in `until` of a special row whose `writer` is all zeros. All times are seconds
 * since 1970. */
#ifndef PROTOCOL_TABLES_REVOCATION_FLOOR_H
#define PROTOCOL_TABLES_REVOCATION_FLOOR_H

#include "protocol/tables/revocations.h"

/* Sets the initial floor when the feature level rises at log time `now_s`. The floor is high enough
 * to cover the revocations that were dropped at lower levels. Returns true if the table has
 * changed. */
bool revocation_floor_begin(struct revocations *table, uint64_t now_s);

/* Makes room in a full table by dropping the rows that expire first. Returns false, and changes
 * nothing, if that would drop a row that expires after `now_s`. */
bool revocation_floor_make_room(struct revocations *table, uint64_t now_s);

/* Removes the special row that stores the floor, and returns the floor, or 0 if there is no such
 * row. `table` must be a copy of the replicated table. */
uint64_t revocation_floor_take(struct revocations *table);

#endif
