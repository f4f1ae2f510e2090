#include "delivery/release/release_log.h"

#include "client/private.h"
#include "common/text.h"
#include "delivery/format/release_body.h"
#include "delivery/format/split_file.h"
#include "protocol/log/cursor.h"
#include "protocol/log/key_filter.h"

/* A node replies with an empty page when it has searched for a while without a result. The search
 * is abandoned after EMPTY_PAGES_MAX such pages. */
enum { EMPTY_PAGES_MAX = 100, PAGE_ROWS = 2 };

/* ---- records --------------------------------------------------------------------------------- */

static enum ca_code read_history(struct release_log *log)
{
    struct ca_head head;
    struct cursor cursor = {0};
    enum ca_code code = ca_head(log->ca, &head);
    if (code == CA_OK && cursor_parse(SPAN_TEXT(head.cursor), &cursor) == ERR_NONE)
        log->history = cursor.history;
    log->writers.ca = log->ca;
    return code;
}

/* Sets `*row` to the key's newest change before `log->before`, or to NULL if there is none. The row
 * is borrowed until the next call. */
static enum ca_code read_previous(struct release_log *log, const char *key,
                                  const struct ca_row **row)
{
    *row = NULL;
    for (uint32_t pages = 0; *row == NULL && !log->at_end; pages++) {
        const struct ca_history query = {.key = key, .before = log->before, .limit = 1};
        struct ca_page_info info;
        ca_page_close(log->page);
        enum ca_code code = ca_history(log->ca, &query, &log->page);
        if (code != CA_OK)
            return code;
        ca_page_info(log->page, &info);
        *row = ca_page_row(log->page, 0);
        log->before = *row != NULL ? (*row)->id : info.next_before;
        log->at_end = info.at_end || (*row == NULL && pages == EMPTY_PAGES_MAX);
        log->is_partial = info.first_id > 1 || !info.at_end;
    }
    return CA_OK;
}

/* Sets `name` to the name of the row's writer. If the writer's name is unknown, an empty `name` is
 * set to the writer's key id, and a non-empty `name` is left unchanged. */
static void name_writer(struct release_log *log, const struct ca_row *row,
                        char name[CA_WRITER_FULL_NAME_SIZE])
{
    struct span known = writer_name(&log->writers, row->writer);
    if (known.size > 0)
        span_to_string(name, CA_WRITER_FULL_NAME_SIZE, known);
    else if (name[0] == '\0')
        writer_key_id(row->writer, name);
}

static void note_beginning(struct release_log *log, const struct ca_row *row,
                           const struct release_plan *plan, struct release_record *record)
{
    record->first_change = row->id;
    record->began_ns = row->ts;
    span_to_string(record->writer, sizeof record->writer, SPAN_TEXT(plan->writer));
    /* Only a plan written before the first stage identifies the client that started the release. A
     * later plan may come from a client that only resumed or aborted it. */
    if (plan->state != RELEASE_STATE_CALLING || plan->stage > 0 || row->writer.size == 0)
        return;
    name_writer(log, row, record->writer);
}

/* Finds the first version of a release's plan. A plan can have thousands of versions, all written
 * after the change `plan.base`. The search runs forward from `plan.base`, so that it need not read
 * the later versions. */
static enum ca_code find_beginning(struct release_log *log, const char *key,
                                   struct release_record *record)
{
    SCOPED(release_plan) plan = {0};
    struct ca_query query = {.since = record->plan.base, .limit = PAGE_ROWS};
    while (query.since + 1 < record->first_change) {
        struct ca_page *page;
        struct ca_page_info info;
        enum ca_code code =
            ca_list_keys(log->ca, &query, &(struct ca_key_filter){.key = key}, &page);
        if (code == CA_TRUNCATED && ca_last_error(log->ca)->first_id > query.since + 1) {
            query.since = ca_last_error(log->ca)->first_id - 1;
            continue;
        }
        if (code != CA_OK)
            return code;
        for (uint32_t i = 0; i < ca_page_count(page); i++) {
            const struct ca_row *row = ca_page_row(page, i);
            if (row->id < record->first_change && release_plan_decode(&plan, SPAN_OF(row->data)) &&
                strcmp(plan.id, record->plan.id) == 0)
                note_beginning(log, row, &plan, record);
        }
        ca_page_info(page, &info);
        query.since = info.at_end ? record->first_change : info.scanned_to;
        ca_page_close(page);
    }
    return CA_OK;
}

/* Returns the state to show for a release. An open plan from before a restore is "void". A restore
 * is the only way for a new release to begin while the previous plan is open. */
static const char *state_of(const struct release_log *log, const struct release_plan *plan,
                            bool is_removed)
{
    if (!release_plan_is_open(plan, plan->history))
        return release_state_name(plan->state);
    if (is_removed)
        return "expired";
    return plan->history == log->history ? release_state_name(plan->state) : "void";
}

enum ca_code release_log_next(struct release_log *log, struct release_record *record)
{
    char key[RELEASE_KEY_SIZE];
    const struct ca_row *row;
    uint64_t removed_id = 0, removed_ns = 0;
    enum ca_code code = log->writers.ca == NULL ? read_history(log) : CA_OK;
    release_plan_key(log->prefix, key);
    release_record_close(record);
    for (;;) {
        code = code == CA_OK ? read_previous(log, key, &row) : code;
        if (code != CA_OK || row == NULL)
            return code != CA_OK ? code : CA_AGAIN;
        bool is_plan = release_plan_decode(&record->plan, SPAN_OF(row->data));
        /* A trim keeps the plan that was current then, which find_beginning cannot list. */
        if (is_plan && strcmp(record->plan.id, log->listed_id) != 0)
            break;
        removed_id = is_plan ? 0 : row->id;
        removed_ns = row->ts;
    }
    memcpy(log->listed_id, record->plan.id, sizeof log->listed_id);
    bool has_expired = removed_id != 0 && release_plan_is_open(&record->plan, record->plan.history);
    record->state = state_of(log, &record->plan, removed_id != 0);
    record->is_open = removed_id == 0 && release_plan_is_open(&record->plan, log->history);
    record->last_change = has_expired ? removed_id : row->id;
    record->written_ns = has_expired ? removed_ns : row->ts;
    note_beginning(log, row, &record->plan, record);
    code = find_beginning(log, key, record);
    log->before = record->first_change;
    return code;
}

/* A plan can have thousands of versions, so a binary search finds the first version that contains
 * the approval. */
void release_log_find_approver(struct release_log *log, const struct release_record *record,
                               char name[CA_WRITER_FULL_NAME_SIZE])
{
    SCOPED(release_plan) plan = {0};
    char key[RELEASE_KEY_SIZE];
    uint64_t low = record->first_change, high = record->last_change + 1;
    bool has_earlier = false;
    release_plan_key(log->prefix, key);
    name[0] = '\0';
    while (record->plan.approved > 0 && low < high) {
        struct ca_page *page = NULL;
        uint64_t middle = low + (high - low) / 2;
        enum ca_code code = ca_get_key_at(log->ca, key, &(struct ca_point){.id = middle}, &page);
        const struct ca_row *row = code == CA_OK ? ca_page_row(page, 0) : NULL;
        bool is_plan = row != NULL && release_plan_decode(&plan, SPAN_OF(row->data));
        if (is_plan && plan.approved < record->plan.approved) {
            has_earlier = true;
            low = middle + 1;
        } else {
            high = is_plan ? row->id : middle;
            name[0] = '\0';
            if (is_plan && row->writer.size > 0)
                name_writer(log, row, name);
        }
        ca_page_close(page);
        if (code != CA_OK && code != CA_NOT_FOUND)
            break;
    }
    if (!has_earlier)
        name[0] = '\0';
}

void release_log_close(struct release_log *log)
{
    ca_page_close(log->page);
    *log = (struct release_log){0};
}

enum ca_code release_log_find(struct ca *ca, const char *prefix, const char *id,
                              struct release_record *record)
{
    SCOPED(release_log) log = {.ca = ca, .prefix = prefix};
    enum ca_code code;
    do
        code = release_log_next(&log, record);
    while (code == CA_OK && id != NULL && strcmp(id, record->plan.id) != 0);
    return code == CA_AGAIN ? CA_NOT_FOUND : code;
}

/* ---- the change ------------------------------------------------------------------------------ */

struct reading {
    struct ca *ca;
    const char *prefix;
    const struct release_record *record;
    struct ca_point *base; /* the point to compare with; NULL for the current state */
    bool (*wants)(void *owner, struct span key);
    void (*visit)(void *owner, const struct difference *difference);
    void *owner;
};

static enum ca_code read_key(struct ca *ca, const char *key, struct ca_point *point,
                             struct ca_page **page)
{
    return point != NULL ? ca_get_key_at(ca, key, point, page) : ca_get_key(ca, key, page);
}

static struct ca_bytes bytes_of(struct span span)
{
    return (struct ca_bytes){span.data, span.size};
}

static void compare(const struct reading *reading, const struct ca_row *from,
                    const struct change *change)
{
    struct ca_bytes tags[TEXTS_MAX];
    for (uint32_t i = 0; i < change->tags.count; i++)
        tags[i] = bytes_of(change->tags.at[i]);
    const struct ca_row to = {.type = change->type,
                              .has_key = true,
                              .data_size = change->data.size,
                              .key = bytes_of(change->key),
                              .ctype = bytes_of(change->ctype),
                              .data = bytes_of(change->data),
                              .headers = bytes_of(change->headers),
                              .tags = tags,
                              .tag_count = change->tags.count};
    struct difference difference = {
        .key = change->key, .from = from, .to = change->removes ? NULL : &to};
    if (difference.from == NULL && difference.to == NULL)
        return;
    difference.parts = differences_compare(difference.from, difference.to);
    reading->visit(reading->owner, &difference);
}

/* Visits one change. The parts of a large file are skipped, because the file's index key represents
 * the whole file. */
static enum ca_code visit_change(const struct reading *reading, const struct change *change)
{
    char key[RELEASE_KEY_SIZE];
    struct ca_page *page = NULL;
    struct span file;
    if (reading->visit == NULL || split_file_parse_key(change->key, &file, NULL) == SPLIT_KEY_PART)
        return CA_OK;
    if (reading->wants != NULL && !reading->wants(reading->owner, change->key))
        return CA_OK;
    span_to_string(key, sizeof key, change->key);
    enum ca_code code = read_key(reading->ca, key, reading->base, &page);
    if (code == CA_OK || code == CA_NOT_FOUND)
        compare(reading, code == CA_OK ? ca_page_row(page, 0) : NULL, change);
    ca_page_close(page);
    return code == CA_NOT_FOUND ? CA_OK : code;
}

/* Reads the keys that store the release's changes (the slices), and visits each change. The slices
 * of a finished release are deleted after its final plan is written, so they are read as of the
 * change that wrote the final plan. Returns CA_NOT_FOUND if the slices are missing or do not match
 * the plan. */
static enum ca_code read_body(const struct reading *reading)
{
    const struct release_record *record = reading->record;
    struct ca_point end = {.id = record->last_change};
    SCOPED(release_decoder) decoder = {0};
    enum ca_code code = CA_OK;
    while (code == CA_OK && decoder.slices < record->plan.slices && !decoder.is_corrupt) {
        char key[RELEASE_KEY_SIZE];
        struct ca_page *page = NULL;
        struct change change;
        release_plan_slice_key(reading->prefix, decoder.slices, key);
        code = read_key(reading->ca, key, record->is_open ? NULL : &end, &page);
        if (code == CA_OK)
            release_decoder_add(&decoder, SPAN_OF(ca_page_row(page, 0)->data));
        ca_page_close(page);
        while (code == CA_OK && release_decoder_next(&decoder, &change))
            code = span_starts_with(change.key, SPAN_TEXT(reading->prefix))
                       ? visit_change(reading, &change)
                       : CA_NOT_FOUND;
    }
    return code == CA_OK && !release_decoder_end(&decoder, &record->plan) ? CA_NOT_FOUND : code;
}

/* Checks that the prefix can still be read as it was before the release. If that state was trimmed
 * from the log and the release is open, uses the current state instead, because the prefix does not
 * change while a release is open. */
static enum ca_code check_base(struct reading *reading)
{
    struct ca_page *page = NULL;
    enum ca_code code = read_key(reading->ca, reading->prefix, reading->base, &page);
    ca_page_close(page);
    if (code == CA_TRUNCATED && reading->record->is_open)
        reading->base = NULL;
    return code == CA_NOT_FOUND || reading->base == NULL ? CA_OK : code;
}

enum ca_code release_log_diff(struct ca *ca, const char *prefix,
                              const struct release_record *record,
                              void (*visit)(void *owner, const struct difference *difference),
                              void *owner, bool *is_available)
{
    return release_log_diff_some(ca, prefix, record, NULL, visit, owner, is_available);
}

enum ca_code release_log_diff_some(struct ca *ca, const char *prefix,
                                   const struct release_record *record,
                                   bool (*wants)(void *owner, struct span key),
                                   void (*visit)(void *owner, const struct difference *difference),
                                   void *owner, bool *is_available)
{
    struct ca_point base = {.id = record->plan.base};
    struct reading reading = {.ca = ca,
                              .prefix = prefix,
                              .record = record,
                              .base = &base,
                              .wants = wants,
                              .owner = owner};
    enum ca_code code = check_base(&reading);
    if (code == CA_OK)
        code = read_body(&reading);
    reading.visit = visit;
    if (code == CA_OK)
        code = read_body(&reading);
    *is_available = code == CA_OK;
    return code == CA_NOT_FOUND || code == CA_TRUNCATED ? CA_OK : code;
}

static void note_difference(void *is_in_effect, const struct difference *difference)
{
    *(bool *)is_in_effect &= (difference->parts & DIFFERENCE_DATA) == 0;
}

enum ca_code release_log_is_in_effect(struct ca *ca, const char *prefix,
                                      const struct release_plan *plan, uint64_t change,
                                      bool *is_in_effect)
{
    const struct release_record record = {.plan = *plan, .last_change = change};
    const struct reading reading = {.ca = ca,
                                    .prefix = prefix,
                                    .record = &record,
                                    .visit = note_difference,
                                    .owner = is_in_effect};
    struct newest_change newest;
    *is_in_effect = true;
    enum ca_code code =
        newest_change_find(ca, &(struct key_filter){SPAN_TEXT(prefix), true}, NULL, &newest);
    return code != CA_OK || newest.id <= change ? code : read_body(&reading);
}

void release_record_write(const struct release_record *record, struct json_out *json)
{
    json_out_string(json, "id", record->plan.id);
    json_out_string(json, "state", record->state);
    json_out_number(json, "stage", record->plan.stage);
    json_out_string(json, "reason", record->plan.reason);
    json_out_string(json, "message", record->plan.message);
    json_out_string(json, "writer", record->writer);
    json_out_number(json, "change", record->last_change);
    json_out_time(json, "began", "began_time", record->began_ns);
    json_out_time(json, "written", "written_time", record->written_ns);
}

void release_record_close(struct release_record *record)
{
    release_plan_close(&record->plan);
    *record = (struct release_record){0};
}
