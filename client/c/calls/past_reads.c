/* past_reads.c - the history of a key, the names of its writers, and keys at a point in the past.
 */
#include "client/c/handle/client.h"

#include "client/private.h"
#include "common/text.h"
#include "protocol/log/cursor.h"
#include "protocol/log/key_filter.h"
#include "protocol/tables/clients.h"

#include <inttypes.h>
#include <stdio.h>

static enum err copy_history(void *into, const struct message *reply)
{
    struct ca_page **page = into;
    TRY(page_open(reply->key_history_is.changes, false, page));
    page_set_history_info(*page, &reply->key_history_is);
    return ERR_NONE;
}

enum ca_code ca_history(struct ca *ca, const struct ca_history *query, struct ca_page **page)
{
    *page = NULL;
    enum ca_code code = client_check_key(ca, query->key);
    if (code != CA_OK)
        return code;
    struct client_request *request = requests_open(ca, MESSAGE_KEY_HISTORY);
    if (request == NULL)
        return client_no_memory(ca);
    struct message_key_history *history = &request->message.key_history;
    history->key = SPAN_TEXT(query->key);
    history->before = query->before;
    history->limit = query->limit;
    history->bytes = query->bytes;
    history->headers_only = query->headers_only;
    history->consistency = client_consistency(ca, &history->max_lag_ms);
    history->limit_us = ca->read_limit_us;
    history->min_id = ca->seen;
    code = client_read_page(ca, request, copy_history, page);
    if (code == CA_OK && ca_page_count(*page) > 0)
        client_note_seen(ca, ca_page_row(*page, 0)->id);
    return code;
}

static enum err copy_writer_name(void *into, const struct message *reply)
{
    const struct message_writer_name_is *is = &reply->writer_name_is;
    span_to_string(into, CA_WRITER_FULL_NAME_SIZE, is->name.size > 0 ? is->name : is->long_name);
    return ERR_NONE;
}

enum ca_code ca_writer_full_name(struct ca *ca, struct ca_bytes writer,
                                 char name[CA_WRITER_FULL_NAME_SIZE])
{
    name[0] = '\0';
    if (writer.size == 0)
        return CA_OK;
    if (writer.size != CLIENT_WRITER_SIZE)
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST,
                           "writer: must be the writer field of a change");
    struct client_request *request = requests_open(ca, MESSAGE_WRITER_NAME);
    if (request == NULL)
        return client_no_memory(ca);
    request->message.writer_name.writer = SPAN(writer.data, writer.size);
    return client_call(ca, request, copy_writer_name, name);
}

enum ca_code ca_writer_name(struct ca *ca, struct ca_bytes writer, char name[CA_WRITER_NAME_SIZE])
{
    char full[CA_WRITER_FULL_NAME_SIZE];
    enum ca_code code = ca_writer_full_name(ca, writer, full);
    if (!span_to_string(name, CA_WRITER_NAME_SIZE, SPAN_TEXT(full)))
        name[0] = '\0';
    return code;
}

struct point_read {
    struct ca_page **page;
    struct ca_point reached;
};

static enum err copy_scan_at(void *into, const struct message *reply)
{
    const struct message_scan_at_is *is = &reply->scan_at_is;
    const struct message_scan_is as_scan = {
        .at_end = is->at_end, .next = is->next, .last_id = is->id, .cpu_us = is->cpu_us};
    struct point_read *read = into;
    TRY(page_open(is->changes, false, read->page));
    page_set_scan_info(*read->page, &as_scan);
    read->reached.id = is->id;
    span_to_string(read->reached.history, sizeof read->reached.history, is->history);
    return ERR_NONE;
}

static enum ca_code discard_page(struct ca *ca, struct ca_page **page, enum ca_code code,
                                 enum err err, const char *detail)
{
    ca_page_close(*page);
    *page = NULL;
    return client_fail(ca, code, err, detail);
}

/* Reads the keys selected by `keys` as of the point `at`, and updates `at` from the reply. */
static enum ca_code read_at(struct ca *ca, const struct message_scan_at *keys, struct ca_point *at,
                            struct ca_page **page)
{
    if (at->id > 0 && at->time > 0)
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST,
                           "a point can have an id or a time, but not both");
    struct client_request *request = requests_open(ca, MESSAGE_SCAN_AT);
    if (request == NULL)
        return client_no_memory(ca);
    struct message_scan_at *scan = &request->message.scan_at;
    *scan = *keys;
    scan->id = at->id;
    scan->time = at->time;
    scan->consistency = client_consistency(ca, &scan->max_lag_ms);
    scan->limit_us = ca->read_limit_us;
    scan->min_id = ca->seen;
    struct point_read read = {.page = page};
    enum ca_code code = client_call(ca, request, copy_scan_at, &read);
    if (code != CA_OK)
        return code;
    client_add_cpu_time(ca, *page);
    if (at->history[0] != 0 && strncmp(at->history, read.reached.history, sizeof at->history) != 0)
        return discard_page(
            ca, page, CA_REFUSED, ERR_HISTORY,
            "the cluster was restored between two reads at this point; start again");
    *at = read.reached;
    client_note_seen(ca, at->id);
    return CA_OK;
}

enum ca_code ca_get_key_at(struct ca *ca, const char *key, struct ca_point *at,
                           struct ca_page **page)
{
    *page = NULL;
    enum ca_code code = client_check_key(ca, key);
    if (code == CA_OK)
        code = read_at(ca, &(struct message_scan_at){.key = SPAN_TEXT(key)}, at, page);
    if (code != CA_OK || ca_page_count(*page) > 0)
        return code;
    return discard_page(ca, page, CA_NOT_FOUND, ERR_NOT_FOUND,
                        "the key did not exist at that point");
}

enum ca_code ca_scan_at(struct ca *ca, const struct ca_scan *scan, struct ca_point *at,
                        struct ca_page **page)
{
    return reads_scan_at(ca, scan, (struct scan_choice){0}, at, page);
}

enum ca_code reads_scan_at(struct ca *ca, const struct ca_scan *scan, struct scan_choice choice,
                           struct ca_point *at, struct ca_page **page)
{
    const struct message_scan_at keys = {
        .headers_only = choice.form == SCAN_KEYS,
        .outline = choice.form == SCAN_OUTLINE,
        .digests = choice.form == SCAN_DIGESTS,
        .keys = SPAN(choice.keys.data, choice.keys.size),
        .suffix = client_text(choice.suffix),
        .prefix = client_text(scan->prefix),
        .after =
            scan->after_size > 0 ? SPAN(scan->after, scan->after_size) : client_text(scan->after),
        .limit = scan->limit,
        .bytes = scan->bytes,
    };
    *page = NULL;
    if (keys.after.size > CHANGE_KEY_MAX)
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "after: must have at most 1024 bytes");
    enum ca_code code = client_check_prefix(ca, scan->prefix);
    return code == CA_OK ? read_at(ca, &keys, at, page) : code;
}

struct newest_read {
    struct newest_change *newest;
    uint64_t cpu_us;
};

static enum err copy_newest(void *into, const struct message *reply)
{
    const struct message_head_is *is = &reply->head_is;
    struct newest_read *read = into;
    struct newest_change *newest = read->newest;
    struct cursor cursor;
    if (cursor_parse(is->cursor, &cursor) != ERR_NONE)
        return ERR_BAD_MESSAGE;
    *newest = (struct newest_change){
        .id = is->newest_id, .at.id = is->searched_id, .contact_ms = is->contact_ms};
    snprintf(newest->at.history, sizeof newest->at.history, "%016" PRIx64, cursor.history);
    span_to_string(newest->cursor, sizeof newest->cursor, is->cursor);
    read->cpu_us = is->cpu_us;
    return ERR_NONE;
}

enum ca_code newest_change_find(struct ca *ca, const struct key_filter *keys,
                                const struct texts *except, struct newest_change *newest)
{
    if (keys->text.size > CHANGE_KEY_MAX || !key_filter_is_set(*keys))
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "key: 1 to 1024 bytes");
    struct client_request *request = requests_open(ca, MESSAGE_HEAD);
    if (request == NULL)
        return client_no_memory(ca);
    struct message_head *head = &request->message.head;
    *(keys->is_prefix ? &head->prefix : &head->key) = keys->text;
    head->all_keys = keys->text.size == 0;
    if (except != NULL)
        head->except = *except;
    head->consistency = client_consistency(ca, &head->max_lag_ms);
    head->limit_us = ca->read_limit_us;
    head->min_id = ca->seen;
    struct newest_read read = {.newest = newest};
    enum ca_code code = client_call(ca, request, copy_newest, &read);
    if (ca->read_cpu_us != NULL)
        *ca->read_cpu_us += read.cpu_us;
    return code;
}
