/* answer.c - fills replies; see answer.h. */
#include "api/core/answer.h"

#include "common/keys.h"
#include "common/text.h"
#include "common/utf8.h"
#include "common/version.h"
#include "protocol/wire.h"

#include <stdio.h>

enum { RETRY_AFTER_MS = 50, RETRY_AFTER_REPAIR_MS = 1000 };

static const uint8_t no_hash[HASH_SIZE];

/* What a program can show to its user. */
#define TRUNCATED_REMEDY                                                                           \
    "read the changes before first_id from a dump or backup, then continue with since = first_id " \
    "- 1"

#define FOREIGN_REMEDY                                                                       \
    "the cursor belongs to another log; use the servers that it came from, or start at the " \
    "beginning"
#define HISTORY_REMEDY                                                                         \
    "this log matches the history `parent` up to change fork_id; if your cursor is from that " \
    "history and not after fork_id, continue with since = its id; otherwise start at the "     \
    "beginning"

void reply_texts_close(struct reply_texts *texts)
{
    bytes_close(&texts->bytes);
}

static struct span print_history(const struct node_state *state, struct reply_texts *texts)
{
    uint64_t big_endian = __builtin_bswap64(state->history);
    hex_encode((const uint8_t *)&big_endian, sizeof big_endian, texts->history);
    bool known = state->founded && node_state_knows_history(state);
    return known ? SPAN_TEXT(texts->history) : (struct span){0};
}

static struct span print_cluster(const struct node_state *state, struct reply_texts *texts)
{
    hex_encode(state->cluster, CLUSTER_ID_SIZE, texts->cluster);
    return state->founded ? SPAN_TEXT(texts->cluster) : (struct span){0};
}

static struct span print_cursor(const struct node_state *state, uint64_t id, const uint8_t *hash,
                                char text[CURSOR_TEXT_MAX])
{
    return SPAN(text, request_cursor(state, id, hash, text));
}

void answer_failed(const struct node_state *state, enum err err, const char *detail,
                   struct message *out)
{
    *out = (struct message){.type = MESSAGE_FAILED};
    struct message_failed *failed = &out->failed;
    failed->error = SPAN_TEXT(err_name(err));
    failed->detail = utf8_valid_start(SPAN_TEXT(detail != NULL ? detail : err_sentence(err)));
    failed->retryable = err_retryable(err);
    failed->outcome = SPAN_TEXT(err_outcome_name(err));
    if (failed->retryable)
        failed->retry_after_ms =
            err == ERR_NOSPACE || err == ERR_VALIDATOR ? RETRY_AFTER_REPAIR_MS : RETRY_AFTER_MS;
    failed->born = state->ts;
    if (err == ERR_TRUNCATED) {
        failed->first_id = state->first_id;
        failed->remedy = SPAN_TEXT(TRUNCATED_REMEDY);
    }
    if (err == ERR_HISTORY && state->founded) {
        failed->history = SPAN_TEXT(state->history_text);
        failed->parent = SPAN_TEXT(state->parent_text);
        failed->fork_id = state->fork_id;
        failed->fork_committed = state->is_fork_committed;
        failed->remedy = SPAN_TEXT(state->parent != 0 ? HISTORY_REMEDY : FOREIGN_REMEDY);
    }
}

void answer_refused(const struct node_state *state, const struct effect *effect, const char *detail,
                    struct message *out)
{
    bool is_aborted = effect->err == ERR_ABORTED;
    answer_failed(state, effect->err,
                  is_aborted ? "the write did not take effect, and never will" : detail, out);
    if (effect->err != ERR_OUTCOME_EXPIRED)
        out->failed.outcome = SPAN("final", 5);
    if (effect->err == ERR_LIMIT && effect->change_count > 0)
        out->failed.detail = SPAN_TEXT("the conditions on prefixes cover more than 20000 keys, "
                                       "counting deleted ones; use a longer prefix");
    if (effect->err != ERR_PRECONDITION)
        return;
    out->failed.unmet = effect->change_count;
    out->failed.current = effect->first_id;
}

void answer_put(const struct node_state *state, const struct effect *effect,
                const uint8_t hash[HASH_SIZE], struct reply_texts *texts, struct message *out)
{
    *out = (struct message){.type = MESSAGE_PUT_DONE};
    struct message_put_done *done = &out->put_done;
    done->id = effect->first_id;
    done->last_id = effect->last_id;
    done->ts = effect->ts;
    done->hash = SPAN(hash, HASH_SIZE);
    done->history = print_history(state, texts);
    done->cursor = print_cursor(state, effect->last_id, hash, texts->a);
    done->born = state->ts;
    done->ack = SPAN("quorum", 6);
}

void answer_outcome(struct message *put_done)
{
    const struct message_put_done done = put_done->put_done;
    *put_done = (struct message){.type = MESSAGE_OUTCOME_IS,
                                 .outcome_is = {.id = done.id,
                                                .last_id = done.last_id,
                                                .ts = done.ts,
                                                .hash = done.hash,
                                                .history = done.history,
                                                .cursor = done.cursor,
                                                .born = done.born,
                                                .ack = done.ack}};
}

static void list_verbs(struct texts *verbs)
{
    for (unsigned type = 1; type < MESSAGE_TYPE_MAX && verbs->count < TEXTS_MAX; type++) {
        const struct message_info *info = message_info(type);
        if (info->name != NULL && info->is_request && info->from == PROCESS_CLIENT)
            verbs->at[verbs->count++] = SPAN_TEXT(info->name);
    }
}

static struct span print_node(uint64_t id, char text[32])
{
    if (id == 0)
        return (struct span){0};
    node_id_print(id, text);
    return SPAN_TEXT(text);
}

void answer_hello(const struct node_state *state, const char *stream, struct reply_texts *texts,
                  struct message *out)
{
    *out = (struct message){.type = MESSAGE_HELLO_IS};
    struct message_hello_is *is = &out->hello_is;
    is->protocol = PROTOCOL_VERSION;
    is->version = SPAN_TEXT(version_text);
    is->node = print_node(state->node, texts->node);
    is->cluster = print_cluster(state, texts);
    is->history = print_history(state, texts);
    is->born = state->ts;
    is->last_id = state->last_id;
    is->stream = SPAN_TEXT(stream);
    is->change_bytes_max = state->settings.change_bytes;
    is->body_bytes_max = state->settings.put_bytes;
    is->tags_max = state->settings.tags;
    list_verbs(&is->verbs);
}

void answer_settings(const struct node_state *state, struct reply_texts *texts, struct message *out)
{
    *out = (struct message){.type = MESSAGE_SETTINGS_ARE};
    bytes_clear(&texts->bytes);
    settings_encode(&state->settings, &texts->bytes);
    out->settings_are.settings = bytes_span(&texts->bytes);
    out->settings_are.first_id = state->first_id;
    out->settings_are.born = state->ts;
}

void answer_head(const struct node_state *state, struct reply_texts *texts, struct message *out)
{
    *out = (struct message){.type = MESSAGE_HEAD_IS};
    struct message_head_is *is = &out->head_is;
    is->id = state->last_id;
    is->ts = state->ts;
    is->hash = SPAN(state->hash, HASH_SIZE);
    is->cursor = print_cursor(state, state->last_id, state->hash, texts->a);
    is->stale = !state->synced || state->leader == 0;
    is->born = state->ts;
    is->parent = SPAN_TEXT(state->parent_text);
    is->fork_id = state->fork_id;
    is->fork_committed = state->is_fork_committed;
}

void answer_status(const struct node_state *state, const char *name, struct reply_texts *texts,
                   struct message *out)
{
    *out = (struct message){.type = MESSAGE_STATUS_IS};
    struct message_status_is *is = &out->status_is;
    hex_encode(state->hash, HASH_SIZE, texts->hash);
    is->node = print_node(state->node, texts->node);
    is->name = SPAN_TEXT(name);
    is->role = SPAN_TEXT(state->role);
    is->term = state->term;
    is->leader = print_node(state->removed ? 0 : state->leader, texts->leader);
    /* What is applied is committed, but consensus reports its commit index a little later. */
    is->commit_index =
        state->commit_index > state->applied_index ? state->commit_index : state->applied_index;
    is->applied_index = state->applied_index;
    is->last_index = state->last_index;
    is->first_id = state->first_id;
    is->last_id = state->last_id;
    is->cluster = print_cluster(state, texts);
    is->history = print_history(state, texts);
    is->chain = SPAN_TEXT(texts->hash);
    is->outcome_floor = state->outcome_floor;
    is->waits_for = SPAN_TEXT(state->waits_for);
}

struct span answer_rows(uint64_t count, struct span rows, struct reply_texts *texts)
{
    bytes_clear(&texts->bytes);
    wire_pack_array(&texts->bytes, (uint32_t)count);
    bytes_append_span(&texts->bytes, rows);
    return bytes_span(&texts->bytes);
}

static void answer_list(const struct node_state *state, const struct message_page *page,
                        struct reply_texts *texts, struct message *out)
{
    const uint8_t *next = page->next_hash.size == HASH_SIZE ? page->next_hash.data : no_hash;
    const uint8_t *prev = page->prev_hash.size == HASH_SIZE ? page->prev_hash.data : no_hash;
    *out = (struct message){.type = MESSAGE_LIST_IS};
    struct message_list_is *is = &out->list_is;
    is->changes = answer_rows(page->count, page->rows, texts);
    is->at_start = page->at_start;
    is->at_end = page->at_end;
    is->first_id = page->first_id;
    is->last_id = page->last_id;
    is->next = print_cursor(state, page->next_id, next, texts->a);
    is->prev = print_cursor(state, page->prev_id, prev, texts->b);
    is->scanned_to = page->scanned_to;
    is->clock_error_ns = page->clock_error_ns;
    is->is_current = page->current;
    is->born = state->ts;
}

void answer_page(const struct node_state *state, enum message_type verb,
                 const struct message_page *page, struct reply_texts *texts, struct message *out)
{
    if (page->error.size > 0) {
        enum err err = answer_error_of(page->error);
        answer_failed(state, err, NULL, out);
        if (err == ERR_TRUNCATED)
            out->failed.first_id = page->first_id;
    } else if (verb == MESSAGE_LIST) {
        answer_list(state, page, texts, out);
    } else if (page->count == 0) {
        answer_failed(state, ERR_NOT_FOUND, NULL, out);
    } else {
        *out = (struct message){.type = MESSAGE_GET_IS};
        out->get_is.change = page->rows;
        out->get_is.born = state->ts;
    }
}

void answer_estimate(const struct node_state *state, const struct message_weighed *weighed,
                     struct message *out)
{
    if (weighed->error.size > 0) {
        enum err err = answer_error_of(weighed->error);
        answer_failed(state, err, NULL, out);
        if (err == ERR_TRUNCATED)
            out->failed.first_id = weighed->first_id;
        return;
    }
    *out = (struct message){.type = MESSAGE_ESTIMATE_IS};
    out->estimate_is.count = weighed->count;
    out->estimate_is.bytes = weighed->bytes;
    out->estimate_is.exact = weighed->exact;
    out->estimate_is.scanned_to = weighed->scanned_to;
    out->estimate_is.at_end = weighed->at_end;
    out->estimate_is.first_id = weighed->first_id;
    out->estimate_is.last_id = weighed->last_id;
    out->estimate_is.born = state->ts;
}

void answer_keys(const struct node_state *state, enum message_type verb,
                 const struct message_keys_are *keys, struct reply_texts *texts,
                 struct message *out)
{
    if (keys->error.size > 0) {
        answer_failed(state, answer_error_of(keys->error), NULL, out);
    } else if (verb == MESSAGE_SCAN) {
        *out = (struct message){.type = MESSAGE_SCAN_IS};
        out->scan_is.changes = answer_rows(keys->count, keys->rows, texts);
        out->scan_is.at_end = keys->at_end;
        out->scan_is.next = keys->next;
        out->scan_is.last_id = keys->last_id;
        out->scan_is.born = state->ts;
    } else if (keys->count == 0) {
        answer_failed(state, ERR_NOT_FOUND, "the key does not exist, or was deleted", out);
    } else {
        *out = (struct message){.type = MESSAGE_GET_IS};
        out->get_is.change = keys->rows;
        out->get_is.born = state->ts;
    }
}
