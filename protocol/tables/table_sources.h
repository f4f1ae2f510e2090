/* table_sources.h - PURE: the key .outbox/PATTERN, by which the log says whose rows a published
 * table has, and whether it has all of them.
 *
 * A restore brings the key back with the rows. It then names an earlier history, so copies wait
 * until a relay has made the table complete again. */
#ifndef PROTOCOL_TABLES_TABLE_SOURCES_H
#define PROTOCOL_TABLES_TABLE_SOURCES_H

#include "common/bytes.h"

#define TABLE_SOURCE_PREFIX ".outbox/"

/* In place of the run, after two databases have written the table. */
#define TABLE_SOURCE_DISPUTED "disputed"

/* In place of the tags, for a table that is unpublished. No template has this form. */
#define TABLE_SOURCE_NO_TAGS "-"

enum { TABLE_SOURCE_TEXT_MAX = 512, TABLE_SOURCE_REASON_MAX = 448, DATABASE_IDENTITY_SIZE = 8 };

/* What an incomplete table waits for. */
enum table_need { TABLE_NEEDS_RELAY, TABLE_NEEDS_FIX, TABLE_NEEDS_REPAIR };

struct table_source {
    uint64_t history; /* in which the table was last complete, or 0 */
    char run[64];     /* the last run of a database to come; see the view changeagent.tables */
    char database[DATABASE_IDENTITY_SIZE + 1]; /* as in the detail of its relay's report */
    char tags[257];                            /* a pattern, with stars for whole parts */
    enum table_need need;
    uint64_t deletions; /* that the repair must be allowed */
};

/* Returns false, and zeroes `source`, if the text has another form. Other members of the JSON
 * object are ignored. */
bool table_source_parse(struct span text, struct table_source *source);
void table_source_print(const struct table_source *source, char text[TABLE_SOURCE_TEXT_MAX]);

/* Returns true if a tag of the table can match `term`, which is a tag or a path (log/filter.h). */
bool table_source_overlaps(const struct table_source *source, struct span term);

/* Returns true if the copies of its tags must wait. */
bool table_source_holds(const struct table_source *source, uint64_t history);

/* Says why they wait, and what ends that. `key` is that of the source. */
void table_source_explain(const struct table_source *source, struct span key,
                          char text[TABLE_SOURCE_REASON_MAX]);

#endif
