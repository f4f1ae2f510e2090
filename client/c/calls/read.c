/* read.c - get, scan, list, head and status. */
#include "client/c/handle/client.h"
#include "client/private.h"

#include "common/clock.h"
#include "common/text.h"
#include "protocol/log/change.h"
#include "protocol/log/cursor.h"

#include <stdlib.h>

struct span client_consistency(const struct ca *ca, uint64_t *max_lag_ms)
{
    *max_lag_ms = ca->options.linearizable ? ca->options.max_lag_ms : 0;
    if (!ca->options.linearizable)
        return (struct span){0};
    return *max_lag_ms > 0 ? SPAN_TEXT("bounded") : SPAN_TEXT("linearizable");
}

static enum err copy_get(void *into, const struct message *reply)
{
    return page_open(reply->get_is.change, true, into);
}

enum ca_code ca_get(struct ca *ca, uint64_t id, struct ca_page **page)
{
    *page = NULL;
    struct client_request *request = requests_open(ca, MESSAGE_GET);
    if (request == NULL)
        return client_no_memory(ca);
    request->message.get.id = id;
    request->message.get.min_id = ca->seen;
    request->message.get.consistency = client_consistency(ca, &request->message.get.max_lag_ms);
    enum ca_code code = client_call(ca, request, copy_get, page);
    return page_set_cursor(ca, *page, code);
}

static bool is_key(const char *key)
{
    return key == NULL || strlen(key) <= CHANGE_KEY_MAX;
}

enum ca_code ca_get_key(struct ca *ca, const char *key, struct ca_page **page)
{
    return reads_get_key(ca, key, false, page);
}

enum ca_code reads_get_key(struct ca *ca, const char *key, bool may_be_hidden,
                           struct ca_page **page)
{
    *page = NULL;
    if (key == NULL || key[0] == 0 || !is_key(key))
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "key: 1 to 1024 bytes");
    struct client_request *request = requests_open(ca, MESSAGE_GET);
    if (request == NULL)
        return client_no_memory(ca);
    request->message.get.key = SPAN_TEXT(key);
    request->message.get.uncached = may_be_hidden;
    request->message.get.min_id = ca->seen;
    request->message.get.consistency = client_consistency(ca, &request->message.get.max_lag_ms);
    enum ca_code code = client_call(ca, request, copy_get, page);
    return page_set_cursor(ca, *page, code);
}

void client_add_cpu_time(struct ca *ca, const struct ca_page *page)
{
    if (ca->read_cpu_us != NULL)
        *ca->read_cpu_us += page_cpu_us(page);
}

enum ca_code client_read_page(struct ca *ca, struct client_request *request,
                              enum err (*copy)(void *into, const struct message *reply),
                              struct ca_page **page)
{
    enum ca_code code = client_call(ca, request, copy, page);
    if (*page != NULL)
        client_add_cpu_time(ca, *page);
    return code;
}

static enum err copy_scan(void *into, const struct message *reply)
{
    struct ca_page **page = into;
    TRY(page_open(reply->scan_is.changes, false, page));
    page_set_scan_info(*page, &reply->scan_is);
    return ERR_NONE;
}

enum ca_code ca_scan(struct ca *ca, const struct ca_scan *scan, struct ca_page **page)
{
    *page = NULL;
    if (!is_key(scan->after) || !is_key(scan->prefix) || scan->after_size > CHANGE_KEY_MAX)
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST,
                           "after, prefix: must have at most 1024 bytes");
    struct client_request *request = requests_open(ca, MESSAGE_SCAN);
    if (request == NULL)
        return client_no_memory(ca);
    request->message.scan.after =
        scan->after_size > 0 ? SPAN(scan->after, scan->after_size) : client_text(scan->after);
    request->message.scan.prefix = client_text(scan->prefix);
    request->message.scan.limit = scan->limit;
    request->message.scan.bytes = scan->bytes;
    request->message.scan.min_id = ca->seen;
    request->message.scan.consistency = client_consistency(ca, &request->message.scan.max_lag_ms);
    request->message.scan.limit_us = ca->read_limit_us;
    enum ca_code code = client_read_page(ca, request, copy_scan, page);
    return page_set_cursor(ca, *page, code);
}

static enum err copy_list(void *into, const struct message *reply)
{
    struct ca_page **page = into;
    TRY(page_open(reply->list_is.changes, false, page));
    page_set_info(*page, &reply->list_is);
    return ERR_NONE;
}

static bool tags_fit(const char *const *tags, uint32_t count)
{
    for (uint32_t i = 0; i < count && count <= TEXTS_MAX; i++)
        if (tags[i] == NULL || strlen(tags[i]) > 256 || tags[i][0] == 0)
            return false;
    return count <= TEXTS_MAX;
}

bool client_query_is_valid(const struct ca_query *query)
{
    size_t max = 192;
    return client_text(query->cursor).size <= max && client_text(query->before).size <= max &&
           tags_fit(query->tags, query->tag_count) && tags_fit(query->all_tags, query->all_count) &&
           tags_fit(query->no_tags, query->no_count);
}

void client_set_tags(struct texts *texts, const char *const *tags, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        texts->at[texts->count++] = client_text(tags[i]);
}

static void fill_list(struct message_list *list, const struct ca_query *query, enum list_kind kind)
{
    list->since = query->since;
    list->cursor = client_text(query->cursor);
    list->before = client_text(query->before);
    list->now = query->now;
    list->limit = query->limit;
    list->bytes = query->bytes;
    list->block_ms = query->block_ms;
    client_set_tags(&list->tags, query->tags, query->tag_count);
    client_set_tags(&list->all_tags, query->all_tags, query->all_count);
    client_set_tags(&list->no_tags, query->no_tags, query->no_count);
    list->current = kind == LIST_CURRENT;
    list->skips_old = kind == LIST_FOR_LATE_COPY;
    list->copy = kind == LIST_FOR_COPY || list->skips_old;
    list->ignores_start = kind == LIST_WITHOUT_START || list->copy;
    list->until = query->until == 0 && list->current ? INT64_MAX : query->until;
    list->since_time = query->since_time;
    list->until_time = query->until_time;
    list->at_time = query->at_time;
    list->last = query->last;
    list->reverse = query->reverse;
    list->headers_only = query->headers_only;
    list->latest = query->latest || list->current;
}

enum ca_code reads_list(struct ca *ca, const struct ca_query *query,
                        const struct ca_key_filter *filter, enum list_kind kind,
                        struct ca_page **page)
{
    const struct ca_key_filter keys = filter != NULL ? *filter : (struct ca_key_filter){0};
    *page = NULL;
    if (client_check_filter(ca, &keys) != CA_OK)
        return CA_USAGE;
    if (!client_query_is_valid(query))
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST,
                           "tags: at most 64 tags of 1 to 256 bytes each are allowed");
    struct client_request *request = requests_open(ca, MESSAGE_LIST);
    if (request == NULL)
        return client_no_memory(ca);
    fill_list(&request->message.list, query, kind);
    request->message.list.key = client_text(keys.key);
    request->message.list.prefix = client_text(keys.prefix);
    request->message.list.min_id = ca->seen;
    request->message.list.consistency = client_consistency(ca, &request->message.list.max_lag_ms);
    request->patience_ms = ca->options.patience_ms + query->block_ms;
    request->message.list.limit_us = ca->read_limit_us;
    enum ca_code code = client_read_page(ca, request, copy_list, page);
    uint32_t count = *page != NULL ? ca_page_count(*page) : 0;
    if (count > 0)
        client_note_seen(ca, ca_page_row(*page, query->reverse ? 0 : count - 1)->id);
    return code;
}

enum ca_code ca_list_keys(struct ca *ca, const struct ca_query *query,
                          const struct ca_key_filter *filter, struct ca_page **page)
{
    return reads_list(ca, query, filter, LIST_PLAIN, page);
}

enum ca_code ca_list(struct ca *ca, const struct ca_query *query, struct ca_page **page)
{
    return ca_list_keys(ca, query, NULL, page);
}

/* A page that ends where it begins has not advanced. */
bool reads_wait_for_index(const struct ca_page *page)
{
    struct ca_page_info info;
    struct cursor start;
    ca_page_info(page, &info);
    return !info.at_end && cursor_parse(SPAN_TEXT(info.prev), &start) == ERR_NONE &&
           start.id > info.scanned_to;
}

enum ca_code ca_list_current(struct ca *ca, const struct ca_query *query, struct ca_page **page)
{
    enum { INDEX_PAUSE_MS = 100 };
    enum ca_code code = reads_list(ca, query, NULL, LIST_CURRENT, page);
    if (code == CA_OK && reads_wait_for_index(*page))
        for (uint64_t end_ms = clock_now_ms() + INDEX_PAUSE_MS; clock_now_ms() < end_ms;)
            client_poll(ca, INDEX_PAUSE_MS);
    return code;
}

static enum err copy_head(void *into, const struct message *reply)
{
    const struct message_head_is *is = &reply->head_is;
    struct ca_head *head = into;
    *head = (struct ca_head){.id = is->id, .ts = is->ts, .stale = is->stale};
    if (is->hash.size == sizeof head->hash)
        memcpy(head->hash, is->hash.data, sizeof head->hash);
    span_to_string(head->cursor, sizeof head->cursor, is->cursor);
    return ERR_NONE;
}

enum ca_code ca_head(struct ca *ca, struct ca_head *head)
{
    struct client_request *request = requests_open(ca, MESSAGE_HEAD);
    if (request == NULL)
        return client_no_memory(ca);
    request->message.head.min_id = ca->seen;
    request->message.head.consistency = client_consistency(ca, &request->message.head.max_lag_ms);
    return client_call(ca, request, copy_head, head);
}

#define COPY_FIELD(status, is, field) \
    span_to_string((status)->field, sizeof(status)->field, (is)->field)

static enum err copy_status(void *into, const struct message *reply)
{
    const struct message_status_is *is = &reply->status_is;
    struct ca_status *status = into;
    *status = (struct ca_status){
        .term = is->term,
        .commit_index = is->commit_index,
        .applied_index = is->applied_index,
        .last_index = is->last_index,
        .first_id = is->first_id,
        .last_id = is->last_id,
        .outcome_floor = is->outcome_floor,
        .drained = is->drained,
        .ready = is->ready,
        .contact_ms = is->contact_ms,
    };
    COPY_FIELD(status, is, node);
    COPY_FIELD(status, is, name);
    COPY_FIELD(status, is, role);
    COPY_FIELD(status, is, leader);
    COPY_FIELD(status, is, cluster);
    COPY_FIELD(status, is, history);
    COPY_FIELD(status, is, chain);
    COPY_FIELD(status, is, waits_for);
    if (is->processes.size == 0)
        return ERR_NONE;
    status->processes = malloc(is->processes.size);
    if (status->processes == NULL)
        return ERR_NOMEM;
    memcpy(status->processes, is->processes.data, is->processes.size);
    status->processes_size = is->processes.size;
    return ERR_NONE;
}

enum ca_code ca_status(struct ca *ca, int slot, struct ca_status *status)
{
    *status = (struct ca_status){0};
    if (slot >= 0 && client_pin_slot(ca, slot) != CA_OK)
        return ca->error.code;
    struct client_request *request = requests_open(ca, MESSAGE_STATUS);
    if (request == NULL)
        return client_no_memory(ca);
    request->pinned = slot >= 0;
    request->preferred = slot >= 0 ? (uint32_t)slot : CLIENT_ANY;
    enum ca_code code = client_call(ca, request, copy_status, status);
    if (code == CA_OK && slot >= 0 && ca->nodes[slot].is_too_old) {
        status->ready = false;
        span_to_string(
            status->waits_for, sizeof status->waits_for,
            SPAN_TEXT("the upgrade of its programs, which are of a version before 1.4.0"));
    }
    return code;
}

bool status_awaits_upgrade(const struct ca_status *status)
{
    return string_starts_with(status->waits_for, "the upgrade");
}

void ca_status_close(struct ca_status *status)
{
    free(status->processes);
    *status = (struct ca_status){0};
}
