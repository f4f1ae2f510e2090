#include "delivery/rollout/consumer_states.h"

#include "common/text.h"
#include "delivery/format/release_plan.h"

/* Every consumer has the state before the first change. */
enum rollout_state fleet_state(const struct fleet *fleet, const struct ca_consumer_info *info)
{
    if (info->is_starting || (info->is_rejected && info->state != CA_CONSUMER_HAS))
        return ROLLOUT_BEHIND;
    if (fleet->is_at_head && info->failure != NULL)
        return ROLLOUT_FAILED;
    if (fleet->is_at_head && info->state == CA_CONSUMER_UNKNOWN)
        return info->position >= fleet->change ? ROLLOUT_HAS : ROLLOUT_BEHIND;
    if (info->state == CA_CONSUMER_HAS || fleet->change == 0)
        return ROLLOUT_HAS;
    return info->state == CA_CONSUMER_FAILED ? ROLLOUT_FAILED : ROLLOUT_BEHIND;
}

static const struct ca_consumer_info *consumer_at(const struct bytes *list, size_t slot)
{
    const struct ca_consumer_info *consumers = (const void *)list->data;
    return slot < list->size / sizeof *consumers ? &consumers[slot] : NULL;
}

const struct ca_consumer_info *fleet_consumer(const struct fleet *fleet, size_t slot)
{
    return consumer_at(&fleet->consumers, slot);
}

const struct ca_consumer_info *fleet_other(const struct fleet *fleet, size_t slot)
{
    return consumer_at(&fleet->others, slot);
}

static void count(struct fleet *fleet, struct ca *ca)
{
    const struct ca_consumer_page *all = &fleet->list.all;
    /* Log time stands still while nothing is written. */
    fleet->now_ns = max_u64(all->now, ca_log_time(ca));
    for (uint32_t i = 0; i < all->count; i++) {
        const struct ca_consumer_info *info = &all->at[i];
        if (release_plan_is_watched(info->prefix) ||
            (fleet->includes != NULL && !fleet->includes(fleet->owner, info)))
            continue;
        enum rollout_state state = fleet_state(fleet, info);
        if (fleet->prefix != NULL && !fleet_follows(info, fleet->prefix)) {
            bytes_append(&fleet->others, info, sizeof *info);
        } else if (rollout_add(&fleet->rollout, state, info->acked, fleet->now_ns)) {
            bytes_append(&fleet->consumers, info, sizeof *info);
            fleet->rejected += info->is_rejected && state == ROLLOUT_BEHIND;
        }
    }
}

enum ca_code fleet_open(struct fleet *fleet, struct ca *ca, const char *pattern)
{
    enum ca_code code = consumer_list_read(&fleet->list, ca, pattern, fleet->change);
    if (code == CA_OK)
        count(fleet, ca);
    return code;
}

enum ca_code fleet_open_at_head(struct fleet *fleet, struct ca *ca, const char *pattern)
{
    struct ca_head head;
    enum ca_code code = ca_head(ca, &head);
    if (code != CA_OK)
        return code;
    fleet->change = head.id;
    fleet->is_at_head = true;
    code = consumer_list_read(&fleet->list, ca, pattern, head.id);
    if (code == CA_REFUSED && strcmp(ca_last_error(ca)->name, err_name(ERR_UNSUPPORTED)) == 0) {
        consumer_list_close(&fleet->list);
        code = consumer_list_read(&fleet->list, ca, pattern, 0);
    }
    if (code == CA_OK)
        count(fleet, ca);
    return code;
}

bool fleet_follows(const struct ca_consumer_info *info, const char *prefix)
{
    return info->prefix == NULL || string_starts_with(prefix, info->prefix) ||
           string_starts_with(info->prefix, prefix);
}

void fleet_write_counts(const struct fleet *fleet, struct json_out *json)
{
    const struct rollout *rollout = &fleet->rollout;
    json_out_string(json, "result", rollout_result_name(rollout_result(rollout)));
    json_out_number(json, "total", rollout_total(rollout));
    for (enum rollout_state state = 0; state < ROLLOUT_STATES; state++)
        json_out_number(json, rollout_state_name(state), rollout->counts[state]);
    json_out_number(json, "ignored", rollout->ignored);
}

void fleet_close(struct fleet *fleet)
{
    consumer_list_close(&fleet->list);
    bytes_close(&fleet->consumers);
    bytes_close(&fleet->others);
}
