#include "cmd/changeagent/publish/fleet.h"

#include "cmd/changeagent/print_text.h"
#include "common/clock.h"
#include "common/err.h"
#include "common/json_out.h"
#include "common/text.h"
#include "common/time_text.h"

#include <inttypes.h>

static const char *const state_names[] = {
    [ROLLOUT_HAS] = "has", [ROLLOUT_BEHIND] = "behind", [ROLLOUT_FAILED] = "failed"};
static const char *const result_names[] = {[ROLLOUT_COMPLETE] = "complete",
                                           [ROLLOUT_INCOMPLETE] = "incomplete",
                                           [ROLLOUT_HAS_FAILURES] = "failed",
                                           [ROLLOUT_NO_CONSUMERS] = "no_consumers"};

/* Every consumer has the state before the first change. */
static enum rollout_state state_of(const struct fleet *fleet, const struct ca_consumer_info *info)
{
    if (info->state == CA_CONSUMER_HAS || fleet->change == 0)
        return ROLLOUT_HAS;
    return info->state == CA_CONSUMER_FAILED ? ROLLOUT_FAILED : ROLLOUT_BEHIND;
}

static const struct ca_consumer_info *consumer_at(const struct fleet *fleet, size_t slot)
{
    const struct ca_consumer_info *consumers = (const void *)fleet->consumers.data;
    return slot < fleet->consumers.size / sizeof *consumers ? &consumers[slot] : NULL;
}

enum ca_code fleet_open(struct fleet *fleet, struct ca *ca, const char *pattern)
{
    enum ca_code code = consumer_list_read(&fleet->list, ca, pattern, fleet->change);
    const struct ca_consumer_page *all = &fleet->list.all;
    /* Log time stands still while nothing is written. */
    uint64_t now_ns = max_u64(all->now, clock_wall_ns(NULL));
    for (uint32_t i = 0; code == CA_OK && i < all->count; i++) {
        const struct ca_consumer_info *info = &all->at[i];
        if (rollout_add(&fleet->rollout, state_of(fleet, info), info->acked, now_ns))
            bytes_append(&fleet->consumers, info, sizeof *info);
    }
    return code;
}

bool fleet_follows(const struct fleet *fleet, const char *prefix)
{
    const struct ca_consumer_info *info;
    for (size_t slot = 0; (info = consumer_at(fleet, slot)) != NULL; slot++)
        if (info->prefix == NULL || string_starts_with(prefix, info->prefix) ||
            string_starts_with(info->prefix, prefix))
            return true;
    return false;
}

/* ---- printing -------------------------------------------------------------------------------- */

static void print_summary(const struct fleet *fleet, FILE *file)
{
    const struct rollout *rollout = &fleet->rollout;
    uint64_t have = rollout->counts[ROLLOUT_HAS], behind = rollout->counts[ROLLOUT_BEHIND];
    fprintf(file, "%" PRIu64 " of %" PRIu64 " %s change %" PRIu64, have, rollout_total(rollout),
            have == 1 ? "has" : "have", fleet->change);
    if (behind > 0)
        fprintf(file, "; %" PRIu64 " %s behind", behind, behind == 1 ? "is" : "are");
    if (rollout->counts[ROLLOUT_FAILED] > 0)
        fprintf(file, "; %" PRIu64 " failed", rollout->counts[ROLLOUT_FAILED]);
    if (rollout_total(rollout) < rollout->expected)
        fprintf(file, "; %" PRIu64 " expected", rollout->expected);
    if (rollout->ignored > 0)
        fprintf(file, "; %" PRIu64 " ignored by --seen-within", rollout->ignored);
    fputc('\n', file);
}

static void print_consumer(const struct ca_consumer_info *info, enum rollout_state state, int width,
                           FILE *file)
{
    char acked[TIME_TEXT_SIZE];
    time_text(info->acked, acked);
    fprintf(file, "%-*s   %s   at %" PRIu64 "   ", width, info->name, state_names[state],
            info->position);
    if (state == ROLLOUT_FAILED && info->failure != NULL)
        print_escaped(file, SPAN_TEXT(info->failure));
    else
        fprintf(file, "last report %.*sZ", (int)strcspn(acked, "."), acked);
    fputc('\n', file);
}

static void print_table(const struct fleet *fleet, FILE *file)
{
    static const enum rollout_state shown[] = {ROLLOUT_FAILED, ROLLOUT_BEHIND};
    const struct ca_consumer_info *info;
    size_t width = 0;
    print_summary(fleet, file);
    for (size_t slot = 0; (info = consumer_at(fleet, slot)) != NULL; slot++)
        if (state_of(fleet, info) != ROLLOUT_HAS)
            width = max_u64(width, strlen(info->name));
    for (size_t i = 0; i < COUNT_OF(shown); i++)
        for (size_t slot = 0; (info = consumer_at(fleet, slot)) != NULL; slot++)
            if (state_of(fleet, info) == shown[i])
                print_consumer(info, shown[i], (int)width, file);
}

static void write_consumer(struct json_out *json, const struct ca_consumer_info *info,
                           enum rollout_state state)
{
    json_out_begin(json, NULL, '{');
    json_out_string(json, "name", info->name);
    json_out_string(json, "state", state_names[state]);
    json_out_number(json, "position", info->position);
    json_out_time(json, "acked", "acked_time", info->acked);
    if (info->prefix != NULL)
        json_out_string(json, "prefix", info->prefix);
    if (info->failure != NULL) {
        json_out_string(json, "failure", info->failure);
        json_out_number(json, "failed_at", info->failed_at);
    }
    json_out_end(json, '}');
}

static void print_json(const struct fleet *fleet, FILE *file, bool indented)
{
    SCOPED(bytes) text = {0};
    struct json_out json = {.to = &text, .indented = indented};
    const struct rollout *rollout = &fleet->rollout;
    const struct ca_consumer_info *info;
    json_out_begin(&json, NULL, '{');
    json_out_number(&json, "change", fleet->change);
    json_out_string(&json, "result", result_names[rollout_result(rollout)]);
    json_out_number(&json, "total", rollout_total(rollout));
    for (int state = 0; state < ROLLOUT_STATES; state++)
        json_out_number(&json, state_names[state], rollout->counts[state]);
    json_out_number(&json, "ignored", rollout->ignored);
    json_out_begin(&json, "consumers", '[');
    for (size_t slot = 0; (info = consumer_at(fleet, slot)) != NULL; slot++)
        write_consumer(&json, info, state_of(fleet, info));
    json_out_end(&json, ']');
    json_out_end_line(&json, '}');
    fwrite(text.data, 1, text.size, file);
}

void fleet_print(const struct fleet *fleet, FILE *file, enum output output)
{
    if (output == OUTPUT_TABLE)
        print_table(fleet, file);
    else
        print_json(fleet, file, output == OUTPUT_JSON);
}

void fleet_close(struct fleet *fleet)
{
    consumer_list_close(&fleet->list);
    bytes_close(&fleet->consumers);
}
