/* stream_pages.c - pages of the log for followers: to catch up, and where there is no stream. */
#include "client/c/stream.h"

#include "common/clock.h"

enum { LIST_BYTES = 1 << 20, LIST_LIMIT = 2000, BLOCK_MS = 5000 };

void stream_fail(struct ca_follow *follow, enum ca_code code, enum err err)
{
    follow->error.code = code;
    client_copy_text(follow->error.name, sizeof follow->error.name, SPAN_TEXT(err_name(err)));
    client_copy_text(follow->error.detail, sizeof follow->error.detail,
                     SPAN_TEXT(err_sentence(err)));
}

bool stream_forgives(const struct ca_follow *follow, const struct ca_error *error, bool *was_denied)
{
    if (follow->ca->renewal == NULL || *was_denied ||
        strcmp(error->name, err_name(ERR_DENIED)) != 0)
        return false;
    *was_denied = true;
    return true;
}

/* A node that lags refuses, with E_AHEAD, the position that another node has shown to us. */
static bool may_catch_up(struct ca_follow *follow, const struct ca_error *error, uint64_t now)
{
    if (strcmp(error->name, err_name(ERR_AHEAD)) != 0)
        return false;
    if (follow->position.history[0] != 0) /* it has compared that first */
        follow->position.start[0] = 0;
    if (follow->ahead_due_ms == 0)
        follow->ahead_due_ms = now + follow->ca->options.timeout_ms;
    return now < follow->ahead_due_ms;
}

/* The changes behind its position were cut, but they may all have been of other tags. A new
 * subscription tells: what is in the socket now may be older than this reply. */
static void on_truncated(struct ca_follow *follow, const struct ca_error *error)
{
    follow->truncated = *error;
    follow->position.start[0] = 0;
    follow_on_truncated(&follow->core);
    sub_socket_close(&follow->socket);
    follow->slot = CLIENT_ANY;
}

static void start_at_oldest(struct ca_follow *follow, uint64_t first_id, uint64_t now)
{
    follow_begin(&follow->core, follow->topics.count, first_id - 1, now);
    position_move(&follow->position, first_id - 1, (struct span){0});
    follow->pause_ms = 0;
}

/* A follower ends only with errors that a retry cannot change. */
static void list_failed(struct ca_follow *follow, const struct ca_error *error)
{
    uint64_t now = clock_now_ms();
    bool is_passing = error->code == CA_TIMEOUT || error->code == CA_NO_LEADER ||
                      stream_forgives(follow, error, &follow->was_denied);
    follow->pause_ms = now + STREAM_LAG_MS;
    if (error->code == CA_TRUNCATED && follow->from_oldest && error->first_id > 0)
        start_at_oldest(follow, error->first_id, now);
    else if (error->code == CA_TRUNCATED && follow->topics.tags > 0 && !follow->topics.by_pages)
        on_truncated(follow, error);
    else if (!is_passing && !may_catch_up(follow, error, now))
        follow->error = *error;
}

static void on_page(struct ca *ca, struct client_request *request, const struct message *reply)
{
    struct ca_follow *follow = request->owner;
    follow->request = NULL;
    if (reply == NULL) {
        list_failed(follow, &request->result.error);
        return;
    }
    enum err err = position_accepts_page(&follow->position, reply->list_is.next)
                       ? page_open(reply->list_is.changes, false, &follow->page)
                       : ERR_HISTORY;
    if (err != ERR_NONE) {
        stream_fail(follow, err == ERR_NOMEM ? CA_NOMEM : CA_REFUSED, err);
        return;
    }
    page_set_info(follow->page, &reply->list_is);
    follow->next_row = 0;
    follow->was_denied = false;
    if (follow->from_oldest && reply->list_is.first_id > follow->core.position + 1)
        start_at_oldest(follow, reply->list_is.first_id, clock_now_ms());
    follow->from_oldest = false;
    follow->position.start[0] = 0;
    follow->ahead_due_ms = 0;
}

/* For a follower that starts at the head of the log. */
static void on_head(struct ca *ca, struct client_request *request, const struct message *reply)
{
    struct ca_follow *follow = request->owner;
    follow->request = NULL;
    if (reply == NULL) {
        list_failed(follow, &request->result.error);
        return;
    }
    follow_begin(&follow->core, follow->topics.count, reply->head_is.id, clock_now_ms());
    position_move(&follow->position, reply->head_is.id, reply->head_is.hash);
    (void)position_accepts_page(&follow->position, reply->head_is.cursor);
    follow->from_now = false;
}

/* Without a stream, the node waits with its reply until there is a change. It must have a leader,
 * or it would wait for ever. */
static void wait_for_match(const struct ca_follow *follow, struct client_request *request)
{
    const struct ca_options *options = &follow->ca->options;
    struct message_list *list = &request->message.list;
    list->consistency = SPAN_TEXT("bounded");
    list->max_lag_ms = FOLLOW_CONTACT_MS;
    if (follow->core.state == FOLLOW_LIVE)
        list->block_ms = options->timeout_ms / 2 < BLOCK_MS ? options->timeout_ms / 2 : BLOCK_MS;
    request->patience_ms = options->patience_ms + list->block_ms;
}

/* The node may have another history, as after a restore. Given a cursor, it compares, and does not
 * wait for ids that its log may never reach. */
static void prove_position(struct ca_follow *follow)
{
    static const uint8_t not_compared[HASH_SIZE];
    struct position at = follow->position;
    if (at.history[0] == 0 || follow->ahead_due_ms != 0)
        return;
    if (!at.has_hash || at.id != follow->core.position)
        position_move(&at, follow->core.position, SPAN(not_compared, HASH_SIZE));
    client_copy_text(follow->position.start, sizeof follow->position.start,
                     SPAN_TEXT(position_print(&at, follow->ca->cluster, at.history)));
}

void stream_request_page(struct ca_follow *follow)
{
    struct ca *ca = follow->ca;
    struct client_request *request = requests_open(ca, MESSAGE_LIST);
    if (request == NULL)
        return; /* too many requests: the next step tries again */
    struct message_list *list = &request->message.list;
    prove_position(follow);
    list->since = follow->core.position;
    list->cursor = SPAN_TEXT(follow->position.start);
    list->limit = LIST_LIMIT;
    list->bytes = LIST_BYTES;
    list->min_id = follow->core.target;
    for (uint32_t i = 0; i < follow->topics.tags; i++)
        list->tags.at[list->tags.count++] = topics_tag(&follow->topics, i);
    list->all_tags = follow->topics.all_tags;
    list->no_tags = follow->topics.no_tags;
    if (follow->topics.by_pages)
        wait_for_match(follow, request);
    request->preferred = follow->slot;
    follow->request = request;
    requests_start(ca, request, on_page, follow);
}

void stream_request_head(struct ca_follow *follow)
{
    struct client_request *request = requests_open(follow->ca, MESSAGE_HEAD);
    if (request == NULL)
        return;
    request->message.head.min_id = follow->ca->seen;
    follow->request = request;
    requests_start(follow->ca, request, on_head, follow);
}
