/* source_rule.h - PURE: decides what a relay does with the key that names the source of a table
 * (protocol/tables/table_sources.h).
 *
 * The key names the run of a database that has come last. An earlier run that sees this has a
 * successor, and stores that in its database, because a restore can bring back a key that names it.
 * If it goes on writing, nobody can tell which is right, so the key then names neither. */
#ifndef OUTBOX_TABLES_SOURCE_RULE_H
#define OUTBOX_TABLES_SOURCE_RULE_H

#include "outbox/tables/repair_plan.h"
#include "protocol/tables/table_sources.h"

struct source_facts {
    struct table_source own; /* the run, database and tags of this table, and the present history */
    bool is_new_run;         /* it has neither compared the table nor seen its key */
    bool is_superseded, is_broken, backfills;
    bool was_compared;      /* by any run of this database, with the present history */
    bool is_served;         /* pages may be following other tables of the database */
    bool was_seen;          /* this relay has had the key in the present history */
    bool is_trusted;        /* this relay has written the key, so it has the right to */
    bool has_written;       /* the database's last put is newer than the key */
    uint64_t survived_from; /* a history of which this one has all of the database's puts, and in
                               which this run has compared the table, or 0 */
};

enum source_step {
    SOURCE_KEEP,
    SOURCE_WRITE,
    SOURCE_COMPLETE, /* write, once the rows that are in the outbox have left it */
    SOURCE_YIELD,    /* store in the database that this run has a successor */
};

/* Returns true if the log is a cache of this run, as far as the log knows. */
bool source_rule_is_own(const struct table_source *source, const struct source_facts *facts);

/* At each look. `source` is zeroed if there is no key, and is changed to what must be written. */
enum source_step source_rule_look(struct table_source *source, const struct source_facts *facts);

/* After the last comparison of a repair, which has ended with `step`. With `takes_over`, a person
 * has said that this is the right database. */
enum source_step source_rule_conclude(struct table_source *source, const struct source_facts *facts,
                                      const struct repair_plan *plan, enum repair_step step,
                                      bool takes_over);

#endif
