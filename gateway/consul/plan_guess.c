#include "gateway/consul/plan_guess.h"

#include "delivery/format/row_header.h"

static enum err read_key(void *owner, struct span key, plan_visit *visit, void *visitor)
{
    const struct key_probe *probe = owner;
    if (!probe->is_known || !span_equal(key, SPAN_OF(probe->key)))
        return ERR_UNREACHABLE;
    if (!probe->is_absent)
        visit(visitor, ca_page_row(probe->page, 0));
    return ERR_NONE;
}

static enum err walk(void *owner, struct span prefix, struct span after, plan_visit *visit,
                     void *visitor, uint64_t *id)
{
    return ERR_UNREACHABLE;
}

/* Finds out whether the last value of a deleted key was private. `key` need not be compared with
 * the probe, because a plan asks only about a key that read_key has already found absent. */
static enum err was_private(void *owner, struct span key, bool *is_private)
{
    const struct key_probe *probe = owner;
    struct ca_page_info info;
    for (uint32_t i = 0; i < ca_page_count(probe->page); i++) {
        const struct ca_row *row = ca_page_row(probe->page, i);
        if (!row->removes) {
            *is_private = row_is_private(row);
            return ERR_NONE;
        }
    }
    *is_private = false;
    ca_page_info(probe->page, &info);
    return info.at_end ? ERR_NONE : ERR_UNREACHABLE;
}

struct plan_source plan_guess_source(struct key_probe *probe)
{
    return (struct plan_source){read_key, walk, was_private, probe};
}
