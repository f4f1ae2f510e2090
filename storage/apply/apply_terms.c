#include "storage/apply/apply_terms.h"

#include "protocol/log/conditions.h"

/* The id of the newest change with this key or tag; 0: there is none. */
static enum err find_newest(const struct apply *apply, const struct apply_source *source,
                            const struct condition *condition, uint64_t *id)
{
    *id = 0;
    if (condition->is_tag) {
        uint32_t number = string_table_find(&apply->tags, condition->name);
        *id = number != STRING_TABLE_NONE ? apply->heads[number] : 0;
        return ERR_NONE;
    }
    if (recent_keys_find(&apply->keys, condition->name, id) || source->key == NULL)
        return ERR_NONE;
    return source->key(source->owner, condition->name, id, NULL);
}

enum err apply_terms(const struct apply *apply, const struct entry *entry,
                     const struct apply_source *source, struct effect *effect)
{
    struct change_terms terms = change_body_terms(entry->body);
    struct conditions_walk walk;
    struct condition condition;
    if (entry->deadline != terms.deadline) {
        effect->err = ERR_BAD_REQUEST;
        return ERR_NONE;
    }
    if (terms.deadline != 0 && entry->ts > terms.deadline)
        effect->err = ERR_ABORTED;
    conditions_begin(&walk, terms.expect);
    for (uint16_t number = 1; effect->err == ERR_NONE && conditions_next(&walk, &condition);
         number++) {
        uint64_t id;
        TRY(find_newest(apply, source, &condition, &id));
        if (id == condition.id)
            continue;
        effect->err = ERR_PRECONDITION;
        effect->first_id = id;
        effect->change_count = number;
    }
    return ERR_NONE;
}
