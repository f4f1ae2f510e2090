#include "delivery/rollout/ended_trials.h"

#include "common/clock.h"
#include "common/string_table.h"
#include "common/text.h"
#include "delivery/format/release_answer.h"
#include "delivery/format/release_plan.h"

/* After a machine announces that it is switching to a release, it reports CA_REPORT_TRYING within
 * this time, unless it has died. */
enum { REPORT_DELAY_NS = 2000000000 };

struct stored_plan {
    struct release_plan plan; /* empty if the prefix has no plan */
    uint64_t change, written_ns;
    bool is_known, is_open;
};

struct search {
    struct ca *ca;
    struct string_table prefixes;
    struct bytes plans;                  /* array of struct stored_plan, parallel to `prefixes` */
    const struct consumer_list *answers; /* the NAME.release consumers; NULL until read */
    struct consumer_list own_answers;
};

static void search_close(struct search *search)
{
    for (uint32_t i = 0; i < search->prefixes.count; i++)
        release_plan_close(&((struct stored_plan *)search->plans.data)[i].plan);
    string_table_close(&search->prefixes);
    bytes_close(&search->plans);
    consumer_list_close(&search->own_answers);
}

static enum ca_code read_plan(struct ca *ca, const char *prefix, struct stored_plan *stored)
{
    char key[RELEASE_KEY_SIZE];
    struct ca_page *page = NULL;
    release_plan_key(prefix, key);
    enum ca_code code = ca_get_key(ca, key, &page);
    if (code != CA_OK) {
        stored->is_known = code == CA_NOT_FOUND;
        bool is_denied = strcmp(ca_last_error(ca)->name, err_name(ERR_DENIED)) == 0;
        return stored->is_known || is_denied ? CA_OK : code;
    }
    const struct ca_row *row = ca_page_row(page, 0);
    stored->is_known = release_plan_decode(&stored->plan, SPAN_OF(row->data));
    stored->is_open = release_plan_is_open(&stored->plan, stored->plan.history);
    stored->change = row->id;
    stored->written_ns = row->ts;
    ca_page_close(page);
    return CA_OK;
}

static enum ca_code find_plan(struct search *search, const char *prefix,
                              struct stored_plan **stored)
{
    uint32_t count = search->prefixes.count;
    uint32_t number = string_table_add(&search->prefixes, SPAN_TEXT(prefix));
    if (number == count)
        bytes_append(&search->plans, &(struct stored_plan){0}, sizeof **stored);
    *stored = (struct stored_plan *)search->plans.data + number;
    return number == count ? read_plan(search->ca, prefix, *stored) : CA_OK;
}

/* Returns the flag, CA_REPORT_TRYING or CA_REPORT_REVERTING, that should be added to the machine's
 * report `info`, or 0. The flag is inferred from `answer`, the report of the machine's NAME.release
 * consumer. That report keeps its flags until the machine has reverted, even if other releases
 * follow.
 *
 * A release to many machines stores their names outside the plan (release_roster.h). Those names
 * need not be read here, because every machine in such a release reports RELEASE_ANSWER_SWITCHING
 * before it switches. */
static uint64_t missing_flag(const struct stored_plan *stored, const struct ca_consumer_info *info,
                             const struct ca_consumer_info *answer, uint64_t now_ns)
{
    bool has_switched = (answer->flags & (RELEASE_ANSWER_SWITCHING | RELEASE_ANSWER_BACK)) ==
                        RELEASE_ANSWER_SWITCHING;
    bool is_current = answer->detail != NULL && string_starts_with(answer->detail, stored->plan.id);
    if (max_u64(answer->position, answer->failed_at) >= stored->change)
        return 0;
    if (stored->is_open && is_current)
        return has_switched && now_ns > answer->acked + REPORT_DELAY_NS ? CA_REPORT_TRYING : 0;
    if (info->acked >= stored->written_ns)
        return 0;
    if (stored->plan.state == RELEASE_STATE_PROMOTED)
        return has_switched && !is_current ? CA_REPORT_REVERTING : 0;
    return has_switched || (!stored->is_open && release_plan_is_admitted(&stored->plan, info->name))
               ? CA_REPORT_REVERTING
               : 0;
}

static enum ca_code find_answer(struct search *search, const char *name,
                                const struct ca_consumer_info **answer)
{
    enum ca_code code = CA_OK;
    uint64_t head;
    if (search->answers == NULL) {
        search->answers = &search->own_answers;
        code = consumer_list_read_at_head(&search->own_answers, search->ca,
                                          "*" RELEASE_CONSUMER_SUFFIX, &head);
    }
    *answer = consumer_list_find_answer(search->answers, name);
    return code;
}

/* Adds to `info` the flag that missing_flag infers from the machine's NAME.release consumer. This
 * detects a machine that has switched to a release even if its CA_REPORT_TRYING report is late or
 * is never sent. */
static enum ca_code mark_unanswered(struct search *search, const struct stored_plan *stored,
                                    struct ca_consumer_info *info)
{
    const struct ca_consumer_info *answer;
    enum ca_code code = find_answer(search, info->name, &answer);
    if (answer != NULL)
        info->flags |= missing_flag(stored, info, answer, ca_log_time(search->ca));
    return code;
}

static enum ca_code examine(struct search *search, struct ca_consumer_info *info)
{
    struct stored_plan *stored;
    enum ca_code code = find_plan(search, info->prefix, &stored);
    if (code != CA_OK || !stored->is_known)
        return code;
    if ((info->flags & CA_REPORT_TRYING) != 0 && !stored->is_open)
        info->flags |= CA_REPORT_REVERTING;
    else if (stored->is_open || info->acked < stored->written_ns)
        return mark_unanswered(search, stored, info);
    return CA_OK;
}

/* Calls examine() only where needed, because a fleet can have thousands of prefixes, each with its
 * own release plan. A machine that watches a prefix other than `wanted` is examined only if it is
 * trying a release or has not acknowledged the plan of its prefix. */
static enum ca_code examine_if_needed(struct search *search, struct ca_consumer_info *info,
                                      const char *wanted)
{
    const struct ca_consumer_info *answer;
    struct span prefix = SPAN_TEXT(info->prefix != NULL ? info->prefix : "");
    if (!span_ends_with(prefix, SPAN_TEXT("/")) || prefix.size > RELEASE_PREFIX_MAX ||
        !consumer_list_follows(info, wanted))
        return CA_OK;
    if ((info->flags & CA_REPORT_TRYING) != 0 || span_is(prefix, wanted))
        return examine(search, info);
    enum ca_code code = find_answer(search, info->name, &answer);
    return code == CA_OK && answer != NULL && answer->state != CA_CONSUMER_HAS
               ? examine(search, info)
               : code;
}

enum ca_code ended_trials_mark(struct consumer_list *consumers, struct ca *ca, const char *prefix)
{
    SCOPED(search) search = {.ca = ca, .answers = consumers->is_all_at_head ? consumers : NULL};
    enum ca_code code = CA_OK;
    random_fill(search.prefixes.key, sizeof search.prefixes.key);
    for (uint32_t i = 0; code == CA_OK && i < consumers->all.count; i++)
        code = examine_if_needed(&search, &consumers->all.at[i], prefix != NULL ? prefix : "");
    return code;
}
