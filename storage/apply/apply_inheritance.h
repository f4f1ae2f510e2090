/* apply_inheritance.h - PURE: verifies the tags and private marks that changes have inherited, and
 * looks up the current tags and marks of keys for the api.
 *
 * The api looks the tags up before it proposes the put (protocol/log/inheritance.h), so they can be
 * out of date when the entry is applied. Such an entry is stale: it has no effect and no outcome,
 * and the api proposes the put again. */
#ifndef STORAGE_APPLY_APPLY_INHERITANCE_H
#define STORAGE_APPLY_APPLY_INHERITANCE_H

#include "protocol/log/inheritance.h"
#include "storage/apply/apply.h"

/* Reads the inheritance mark of a put. Returns false if the put has none, or the feature level does
 * not support inheritance. */
static inline bool apply_inheritance_find(const struct apply *apply, const struct entry *entry,
                                          struct inheritance *inheritance)
{
    return entry->kind == ENTRY_DATA && change_may_have_terms(entry->body) &&
           apply->at.settings.feature_level >= SETTINGS_LEVEL_INHERITANCE &&
           inheritance_find(entry->body, inheritance);
}

/* Returns the limits for a body with an inheritance mark. They are wider than the settings, which
 * limit only what the client sent. */
struct change_limits apply_inheritance_limits(const struct apply *apply);

/* Checks a valid put against its `inheritance` mark (zeroed if the put has none), and sets
 * effect->err if the put must not take effect: to EFFECT_STALE, or to ERR_LIMIT if what the client
 * sent is over a limit. Errors are those of the source. */
MUST_USE enum err apply_inheritance_check(const struct apply *apply, const struct entry *entry,
                                          const struct inheritance *inheritance,
                                          const struct apply_source *source, struct effect *effect);

/* Appends keys and the tags of their newest changes to a list (protocol/log/key_tags.h). `keys` is
 * a series of msgpack strings. The list ends early when it is larger than the body of an entry can
 * be. Errors are those of the source. */
MUST_USE enum err apply_inheritance_list(const struct apply *apply, struct span keys,
                                         const struct apply_source *source, struct bytes *list);

#endif
