#include "delivery/diff/private_history.h"

#include "client/key_probes.h"
#include "common/clock.h"
#include "common/text.h"
#include "delivery/format/row_header.h"
#include "delivery/format/split_file.h"
#include "protocol/log/change.h"

/* A probe is a request about a single key. A complete listing of the prefix's past changes makes
 * probes unnecessary for keys that never existed, but the listing may be arbitrarily long. So one
 * page of the listing is read after every QUESTIONS_PER_PAGE probes. A page costs less than that
 * many probes. */
enum { QUESTIONS_PER_PAGE = 512, PAGE_ROWS = 4000 };

enum mark { MARK_UNKNOWN, MARK_NONE, MARK_PRIVATE };

static enum ca_code list_next_page(struct private_history *history)
{
    const struct ca_key_filter filter = {.prefix = history->prefix};
    const struct ca_query query = {
        .since = history->listed_to, .limit = PAGE_ROWS, .headers_only = true};
    struct ca_page_info info;
    struct ca_page *page;
    enum ca_code code = ca_list_keys(history->ca, &query, &filter, &page);
    history->is_trimmed = code == CA_TRUNCATED;
    if (code != CA_OK)
        return history->is_trimmed ? CA_OK : code;
    for (uint32_t i = 0; i < ca_page_count(page); i++) {
        const struct ca_row *row = ca_page_row(page, i);
        struct span name;
        if (row->removes || split_file_parse_key(SPAN_OF(row->key), &name, NULL) == SPLIT_KEY_INDEX)
            (void)string_table_add(&history->listed, SPAN_OF(row->key));
    }
    ca_page_info(page, &info);
    ca_page_close(page);
    history->listed_to = info.scanned_to;
    history->is_list_complete = info.at_end;
    history->question_count = 0;
    return CA_OK;
}

static bool needs_question(const struct private_history *history, struct span key)
{
    return key.size <= CHANGE_KEY_MAX &&
           string_table_find(&history->unmarked, key) == STRING_TABLE_NONE &&
           (!history->is_list_complete ||
            string_table_find(&history->listed, key) != STRING_TABLE_NONE);
}

/* Returns true if this row shows whether the key was private. A deletion that lacks the private
 * mark (the header that makes a value private) is inconclusive, because a deletion with explicit
 * tags does not inherit the private mark. */
static bool decides_mark(const struct ca_row *row)
{
    return !row->removes || row_is_private(row);
}

/* Returns whether the probed key was private (MARK_PRIVATE) or not (MARK_NONE). Sets `*id` to the
 * id of the row that the answer comes from, if there is such a row. Returns MARK_UNKNOWN if the
 * probe failed, or if its page ends before the key's last value. */
static enum mark mark_of(const struct key_probe *probe, uint64_t *id)
{
    struct ca_page_info info;
    if (!probe->is_known)
        return MARK_UNKNOWN;
    for (uint32_t i = 0; i < ca_page_count(probe->page); i++) {
        const struct ca_row *row = ca_page_row(probe->page, i);
        if (decides_mark(row)) {
            *id = row->id;
            return row_is_private(row) ? MARK_PRIVATE : MARK_NONE;
        }
    }
    ca_page_info(probe->page, &info);
    return info.at_end ? MARK_NONE : MARK_UNKNOWN;
}

static enum mark newer_mark(const struct key_probe *own, const struct key_probe *index)
{
    uint64_t own_id = 0, index_id = 0;
    enum mark own_mark = mark_of(own, &own_id), index_mark = mark_of(index, &index_id);
    if (own_mark == MARK_UNKNOWN || index_mark == MARK_UNKNOWN)
        return MARK_UNKNOWN;
    return own_id > index_id ? own_mark : index_mark;
}

/* Finds out, for each symbolic link target that is not cached yet, whether it is private. Reads the
 * target's current value, because its history is more expensive: the server must read a whole put
 * for each row of a history.
 *
 * The target's index key (split_file.h), which rarely exists, is probed first. If that probe fails,
 * the value is not read, because a per-client limit that blocked the probe would also block the
 * read. */
static enum ca_code probe_targets(struct private_history *history, const char *const *keys,
                                  uint32_t count)
{
    struct bytes names[PRIVATE_HISTORY_BATCH] = {0};
    struct key_probe values[PRIVATE_HISTORY_BATCH] = {0}, indexes[PRIVATE_HISTORY_BATCH] = {0};
    uint32_t first = history->targets.count;
    for (uint32_t i = 0; i < count; i++)
        (void)string_table_add(&history->targets, SPAN_TEXT(keys[i]));
    uint32_t asked = history->targets.count - first;
    for (uint32_t i = 0; i < asked; i++) {
        struct span key = string_table_text(&history->targets, first + i);
        split_file_index_key(key, &names[i]);
        values[i].key = (struct ca_bytes){key.data, key.size};
        if (names[i].size <= CHANGE_KEY_MAX)
            indexes[i].key = (struct ca_bytes){names[i].data, names[i].size};
    }
    enum ca_code code = key_probes_read_histories(history->ca, indexes, asked);
    for (uint32_t i = 0; i < asked; i++)
        if (!indexes[i].is_known)
            values[i].key.size = 0;
    if (code == CA_OK)
        code = key_probes_read(history->ca, values, asked);
    for (uint32_t i = 0; i < asked; i++) {
        bytes_append(&history->target_marks, &(uint8_t){newer_mark(&values[i], &indexes[i])}, 1);
        ca_page_close(values[i].page);
        ca_page_close(indexes[i].page);
        bytes_close(&names[i]);
    }
    return code;
}

static enum ca_code ask_together(struct private_history *history, const struct span *keys,
                                 uint32_t count)
{
    struct key_probe probes[2 * PRIVATE_HISTORY_BATCH] = {0};
    uint32_t asked = 0;
    for (uint32_t i = 0; i < count; i++)
        if (needs_question(history, keys[i]))
            probes[asked++].key = (struct ca_bytes){keys[i].data, keys[i].size};
    history->question_count += asked;
    enum ca_code code = key_probes_read_histories(history->ca, probes, asked);
    for (uint32_t i = 0; i < asked; i++) {
        if (mark_of(&probes[i], &(uint64_t){0}) == MARK_NONE)
            (void)string_table_add(&history->unmarked, SPAN_OF(probes[i].key));
        ca_page_close(probes[i].page);
    }
    return code;
}

/* If the key's last value is newer than change `*id`, updates `*id` and `*is_private` from that
 * value. */
static enum ca_code take_newer_mark(struct ca *ca, struct span key, uint64_t *id, bool *is_private)
{
    char name[CHANGE_KEY_MAX + 1];
    struct ca_history query = {.key = name, .limit = 2, .headers_only = true};
    span_to_string(name, sizeof name, key);
    for (bool is_done = key.size == 0 || key.size > CHANGE_KEY_MAX; !is_done;) {
        struct ca_page *page;
        struct ca_page_info info;
        enum ca_code code = ca_history(ca, &query, &page);
        if (code != CA_OK)
            return code;
        for (uint32_t i = 0; !is_done && i < ca_page_count(page); i++) {
            const struct ca_row *row = ca_page_row(page, i);
            is_done = decides_mark(row);
            if (is_done && row->id > *id) {
                *id = row->id;
                *is_private = row_is_private(row);
            }
        }
        ca_page_info(page, &info);
        query.before = info.next_before;
        is_done = is_done || info.at_end;
        ca_page_close(page);
    }
    return CA_OK;
}

enum ca_code private_history_of_key(struct ca *ca, struct span key, bool *is_private)
{
    *is_private = false;
    return take_newer_mark(ca, key, &(uint64_t){0}, is_private);
}

enum ca_code private_history_of_file(struct ca *ca, const char *prefix, struct span key,
                                     bool *is_private)
{
    SCOPED(bytes) index = {0};
    struct span name = split_file_name(key, strlen(prefix));
    uint64_t id = 0;
    split_file_index_key(name, &index);
    *is_private = false;
    enum ca_code code = take_newer_mark(ca, key, &id, is_private);
    if (code == CA_OK && !span_equal(key, name))
        code = take_newer_mark(ca, name, &id, is_private);
    if (code == CA_OK && !span_equal(key, bytes_span(&index)))
        code = take_newer_mark(ca, bytes_span(&index), &id, is_private);
    return code;
}

void private_history_open(struct private_history *history, struct ca *ca, const char *prefix)
{
    *history = (struct private_history){.ca = ca, .prefix = prefix};
    random_fill(history->unmarked.key, sizeof history->unmarked.key);
    random_fill(history->listed.key, sizeof history->listed.key);
    random_fill(history->targets.key, sizeof history->targets.key);
}

enum ca_code private_history_prefetch(struct private_history *history, const char *const *keys,
                                      uint32_t count)
{
    struct bytes indexes[PRIVATE_HISTORY_BATCH] = {0};
    struct span questions[2 * PRIVATE_HISTORY_BATCH] = {0};
    for (uint32_t i = 0; i < count; i++) {
        questions[i] = SPAN_TEXT(keys[i]);
        split_file_index_key(questions[i], &indexes[i]);
        questions[count + i] = bytes_span(&indexes[i]);
    }
    bool lists = !history->is_trimmed && !history->is_list_complete &&
                 history->question_count >= QUESTIONS_PER_PAGE;
    enum ca_code code = lists ? list_next_page(history) : CA_OK;
    if (code == CA_OK)
        code = ask_together(history, questions, 2 * count);
    for (uint32_t i = 0; i < count; i++)
        bytes_close(&indexes[i]);
    return code;
}

static enum ca_code find_key(struct private_history *history, struct span key, bool *is_private)
{
    *is_private = false;
    return needs_question(history, key) ? private_history_of_key(history->ca, key, is_private)
                                        : CA_OK;
}

enum ca_code private_history_find(struct private_history *history, const char *key,
                                  bool *is_private)
{
    SCOPED(bytes) index = {0};
    enum ca_code code = find_key(history, SPAN_TEXT(key), is_private);
    split_file_index_key(SPAN_TEXT(key), &index);
    if (code != CA_OK || *is_private)
        return code;
    return find_key(history, bytes_span(&index), is_private);
}

enum ca_code private_history_of_target(struct private_history *history, const char *const *keys,
                                       uint32_t count, bool *is_private)
{
    const struct span key = SPAN_TEXT(keys[0]);
    bool is_new = string_table_find(&history->targets, key) == STRING_TABLE_NONE;
    enum ca_code code = is_new ? probe_targets(history, keys, count) : CA_OK;
    enum mark mark = history->target_marks.data[string_table_find(&history->targets, key)];
    *is_private = mark == MARK_PRIVATE;
    return code == CA_OK && mark == MARK_UNKNOWN
               ? private_history_of_file(history->ca, history->prefix, key, is_private)
               : code;
}

void private_history_close(struct private_history *history)
{
    string_table_close(&history->unmarked);
    string_table_close(&history->listed);
    string_table_close(&history->targets);
    bytes_close(&history->target_marks);
    *history = (struct private_history){0};
}
