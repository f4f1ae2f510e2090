#include "outbox/tables/source_rule.h"

#include <string.h>

bool source_rule_is_own(const struct table_source *source, const struct source_facts *facts)
{
    return !facts->is_superseded && strcmp(source->run, facts->own.run) == 0;
}

static void claim(struct table_source *source, const struct source_facts *facts, uint64_t history)
{
    *source = facts->own;
    source->history = history;
    if (facts->is_broken && history != facts->own.history)
        source->need = TABLE_NEEDS_FIX;
}

static enum source_step look_at_other(struct table_source *source, const struct source_facts *facts)
{
    if (facts->is_new_run && !facts->is_superseded) {
        claim(source, facts, source->history);
        return SOURCE_WRITE;
    }
    if (source->history != facts->own.history) /* a restore may have brought back a predecessor */
        return SOURCE_KEEP;
    if (!facts->is_superseded)
        return SOURCE_YIELD;
    if (!facts->has_written || strcmp(source->run, TABLE_SOURCE_DISPUTED) == 0)
        return SOURCE_KEEP;
    memcpy(source->run, TABLE_SOURCE_DISPUTED, sizeof TABLE_SOURCE_DISPUTED);
    return SOURCE_WRITE;
}

enum source_step source_rule_look(struct table_source *source, const struct source_facts *facts)
{
    const struct table_source *own = &facts->own;
    if (source->run[0] != '\0' && strcmp(source->run, own->run) != 0)
        return look_at_other(source, facts);
    if (facts->is_superseded)
        return SOURCE_KEEP;
    if (source->run[0] == '\0') {
        /* Neither an upgrade nor one more table stops the pages, and deleting the key frees them.
         */
        bool is_complete = facts->was_compared || facts->was_seen ||
                           (facts->is_served && (facts->backfills || facts->is_broken));
        claim(source, facts, is_complete ? own->history : 0);
        return SOURCE_WRITE;
    }
    bool is_complete = source->history == own->history;
    if (!is_complete && source->history != 0 && source->history == facts->survived_from) {
        claim(source, facts, own->history);
        return SOURCE_COMPLETE;
    }
    if (facts->is_trusted && strcmp(source->tags, own->tags) == 0 &&
        strcmp(source->database, own->database) == 0 &&
        (is_complete || facts->is_broken == (source->need == TABLE_NEEDS_FIX)))
        return SOURCE_KEEP;
    claim(source, facts,
          source->history); /* if that forgets a need for a repair, a comparison follows */
    return SOURCE_WRITE;
}

/* Returns true if the log has every row that it can have. A first backfill vouches only for absent
 * keys. */
static bool is_whole(const struct table_source *source, const struct source_facts *facts,
                     const struct repair_plan *plan)
{
    uint64_t wrong = plan->counts[DIFFERENCE_CHANGED] + plan->counts[DIFFERENCE_EXTRA];
    if (plan->mode == REPAIR_MISSING)
        return wrong == 0 || (facts->backfills && source->history == 0);
    return plan->mode == REPAIR_ALL || wrong + plan->counts[DIFFERENCE_MISSING] == 0;
}

enum source_step source_rule_conclude(struct table_source *source, const struct source_facts *facts,
                                      const struct repair_plan *plan, enum repair_step step,
                                      bool takes_over)
{
    bool is_complete = source->history == facts->own.history;
    bool is_named = strcmp(source->run, facts->own.run) == 0;
    bool may_complete = takes_over || source_rule_is_own(source, facts);
    if (step == REPAIR_STEP_DONE && may_complete && is_whole(source, facts, plan)) {
        if (is_complete && is_named)
            return SOURCE_KEEP;
        claim(source, facts, facts->own.history);
        return SOURCE_COMPLETE;
    }
    if (is_complete || takes_over || step == REPAIR_STEP_REFUSED || source->run[0] == '\0')
        return SOURCE_KEEP;
    /* A former database leaves the advice to its successor. */
    if (facts->is_superseded && source->need == TABLE_NEEDS_REPAIR)
        return SOURCE_KEEP;
    source->need = TABLE_NEEDS_REPAIR;
    source->deletions = plan->counts[DIFFERENCE_EXTRA];
    return SOURCE_WRITE;
}
