#include "delivery/diff/private_history.h"

#include "common/text.h"
#include "delivery/format/row_header.h"
#include "delivery/format/split_file.h"
#include "protocol/log/change.h"

#include <stdlib.h>

/* A question about one key costs about as much as listing ROWS_PER_QUESTION keys. */
enum {
    SINGLE_QUESTIONS_MIN = 16,
    ROWS_PER_QUESTION = 16,
    FIRST_PAGE_ROWS = 5000,
    PAGE_ROWS = 10000
};

static void add_deletions(struct private_history *history, const struct ca_page *page)
{
    size_t capacity = history->count + ca_page_count(page) + 1;
    history->keys = bytes_resize(history->keys, capacity, sizeof *history->keys);
    for (uint32_t i = 0; i < ca_page_count(page); i++) {
        const struct ca_row *row = ca_page_row(page, i);
        char key[CHANGE_KEY_MAX + 1];
        span_to_string(key, sizeof key, SPAN_OF(row->key));
        struct span name;
        if (row->removes || split_file_parse_key(SPAN_OF(row->key), &name, NULL) == SPLIT_KEY_INDEX)
            history->keys[history->count++] = string_copy(key);
    }
}

static int compare_keys(const void *one, const void *other)
{
    return strcmp(*(const char *const *)one, *(const char *const *)other);
}

static void forget_keys(struct private_history *history)
{
    for (size_t i = 0; i < history->count; i++)
        bytes_free(history->keys[i]);
    bytes_free(history->keys);
    history->keys = NULL;
    history->count = 0;
}

/* The list grows with the past of the prefix, and the two questions for each key do not. A part of
 * their cost is spent on estimating the length of the list. */
static bool is_list_too_long(const struct private_history *history, uint64_t rows,
                             const struct ca_page_info *info)
{
    uint64_t rows_max = 2 * history->key_count * ROWS_PER_QUESTION;
    double share = (double)(info->scanned_to + 1 - info->first_id) /
                   (double)(info->last_id + 1 - info->first_id);
    return !info->at_end && rows > rows_max / 16 && (double)rows > share * (double)rows_max;
}

/* `keys` stays NULL if single questions are cheaper. */
static enum ca_code list_deletions(struct private_history *history)
{
    const struct ca_key_filter filter = {.prefix = history->prefix};
    struct ca_query query = {.limit = FIRST_PAGE_ROWS, .headers_only = true, .latest = true};
    struct ca_page_info info = {0};
    for (uint64_t rows = 0; !info.at_end;) {
        struct ca_page *page;
        enum ca_code code = ca_list_keys(history->ca, &query, &filter, &page);
        if (code == CA_TRUNCATED && ca_last_error(history->ca)->first_id > query.since + 1) {
            query.since = ca_last_error(history->ca)->first_id - 1;
            continue;
        }
        if (code != CA_OK)
            return code;
        add_deletions(history, page);
        ca_page_info(page, &info);
        query.since = info.scanned_to;
        query.limit = PAGE_ROWS;
        rows += ca_page_count(page);
        ca_page_close(page);
        if (is_list_too_long(history, rows, &info)) {
            forget_keys(history);
            return CA_OK;
        }
    }
    qsort(history->keys, history->count, sizeof *history->keys, compare_keys);
    return CA_OK;
}

/* Takes the mark from the last value of the key, if that is newer than `*id`. */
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
            is_done = !row->removes;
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

static enum ca_code find_key(struct private_history *history, const char *key, bool *is_private)
{
    enum ca_code code =
        history->question_count++ == SINGLE_QUESTIONS_MIN ? list_deletions(history) : CA_OK;
    *is_private = false;
    if (code != CA_OK || (history->keys != NULL && bsearch(&key, history->keys, history->count,
                                                           sizeof key, compare_keys) == NULL))
        return code;
    return private_history_of_key(history->ca, SPAN_TEXT(key), is_private);
}

enum ca_code private_history_find(struct private_history *history, const char *key,
                                  bool *is_private)
{
    SCOPED(bytes) index = {0};
    enum ca_code code = find_key(history, key, is_private);
    split_file_index_key(SPAN_TEXT(key), &index);
    if (code != CA_OK || *is_private || index.size > CHANGE_KEY_MAX)
        return code;
    return find_key(history, (const char *)index.data, is_private);
}

void private_history_close(struct private_history *history)
{
    forget_keys(history);
    *history = (struct private_history){0};
}
