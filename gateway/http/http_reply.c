#include "gateway/http/http_reply.h"

#include "client/operate.h"
#include "protocol/log/cursor.h"
#include "protocol/export/dump_json.h"

#include <stdarg.h>
#include <stdio.h>

enum { SENTENCE_MAX = 1024 };

void http_reply_close(struct http_reply *reply)
{
    bytes_close(&reply->body);
    *reply = (struct http_reply){0};
}

void http_reply_add(struct http_reply *reply, const char *format, ...)
{
    char text[SENTENCE_MAX];
    va_list list;
    va_start(list, format);
    int size = vsnprintf(text, sizeof text, format, list);
    va_end(list);
    bytes_append(&reply->body, text, (size_t)size < sizeof text ? (size_t)size : sizeof text - 1);
}

static void set_error(struct http_reply *reply, enum http_status status, const char *sentence,
                      const char *code, const char *outcome)
{
    http_reply_close(reply);
    reply->status = status;
    reply->retry_after = status == HTTP_TOO_MANY_REQUESTS || status == HTTP_UNAVAILABLE ? 1 : 0;
    http_reply_add(reply, "{\"error\":");
    dump_json_encode_text(SPAN_TEXT(sentence), &reply->body);
    http_reply_add(reply, ",\"code\":\"%s\",\"outcome\":\"%s\"}\n", code, outcome);
}

void http_reply_error(struct http_reply *reply, enum http_status status, enum err err,
                      const char *format, ...)
{
    char sentence[SENTENCE_MAX];
    va_list list;
    va_start(list, format);
    vsnprintf(sentence, sizeof sentence, format, list);
    va_end(list);
    set_error(reply, status, sentence, err_name(err), "none");
}

static const struct {
    enum err err;
    enum http_status status;
} statuses[] = {
    {ERR_BAD_REQUEST, HTTP_BAD_REQUEST},
    {ERR_BAD_MESSAGE, HTTP_BAD_REQUEST},
    {ERR_RESERVED_TYPE, HTTP_BAD_REQUEST},
    {ERR_LIMIT, HTTP_TOO_LARGE},
    {ERR_NOT_FOUND, HTTP_NOT_FOUND},
    {ERR_DENIED, HTTP_FORBIDDEN},
    {ERR_TXID_REUSED, HTTP_CONFLICT},
    {ERR_TRUNCATED, HTTP_GONE},
    {ERR_HISTORY, HTTP_GONE},
    {ERR_AHEAD, HTTP_GONE},
    {ERR_PRECONDITION, HTTP_PRECONDITION_FAILED},
    {ERR_QUOTA, HTTP_TOO_MANY_REQUESTS},
    {ERR_UNSUPPORTED, HTTP_NOT_IMPLEMENTED},
    {ERR_UNKNOWN_VERB, HTTP_NOT_IMPLEMENTED},
};

/* Names are compared, not numbers: later servers may have others. */
enum http_status http_status_of(const struct ca_error *error)
{
    if (error->code == CA_OPEN && strcmp(error->name, err_name(ERR_QUOTA)) != 0)
        return HTTP_TIMEOUT;
    if (strcmp(error->name, "E_REJECTED") == 0)
        return HTTP_REJECTED;
    for (size_t i = 0; i < COUNT_OF(statuses); i++)
        if (strcmp(err_name(statuses[i].err), error->name) == 0)
            return statuses[i].status;
    return error->code == CA_REFUSED ? HTTP_INTERNAL_ERROR : HTTP_UNAVAILABLE;
}

bool http_status_is_temporary(enum http_status status)
{
    return status == HTTP_UNAVAILABLE || status == HTTP_TIMEOUT || status == HTTP_TOO_MANY_REQUESTS;
}

static void add_text(struct http_reply *reply, const char *name, const char *text)
{
    http_reply_add(reply, "\"%s\":", name);
    dump_json_encode_text(SPAN_TEXT(text), &reply->body);
    http_reply_add(reply, ",");
}

/* The fields are those of `changeagent checkpoint list -o json`. */
static void add_checkpoint(struct http_reply *reply, const struct ca_checkpoint *checkpoint)
{
    char sha256[2 * sizeof checkpoint->sha256 + 1];
    cursor_hex(checkpoint->sha256, sizeof checkpoint->sha256, sha256);
    http_reply_add(reply, ",\"checkpoint\":{");
    add_text(reply, "scope", checkpoint->scope);
    add_text(reply, "by", checkpoint->by);
    add_text(reply, "url", checkpoint->url);
    add_text(reply, "cursor", checkpoint->cursor);
    http_reply_add(reply,
                   "\"id\":%llu,\"newest\":%llu,\"time\":%llu,\"bytes\":%llu,\"rows\":%llu,"
                   "\"sha256\":\"%s\",\"usable\":%s}",
                   (unsigned long long)checkpoint->id, (unsigned long long)checkpoint->newest,
                   (unsigned long long)checkpoint->time, (unsigned long long)checkpoint->bytes,
                   (unsigned long long)checkpoint->rows, sha256,
                   checkpoint->usable ? "true" : "false");
}

/* Adds to the object that ends the body. */
static void add_details(struct http_reply *reply, const struct ca_error *error)
{
    reply->body.size -= strlen("}\n");
    if (error->code == CA_TRUNCATED)
        http_reply_add(reply, ",\"firstId\":%llu", (unsigned long long)error->first_id);
    if (error->code == CA_CONFLICT)
        http_reply_add(reply, ",\"current\":%llu", (unsigned long long)error->current);
    if (error->checkpoint != NULL)
        add_checkpoint(reply, error->checkpoint);
    http_reply_add(reply, "}\n");
}

void http_reply_client_error(struct http_reply *reply, const struct ca_error *error, bool is_write)
{
    static const char open_sentence[] = "the outcome is not known yet: if the request had an "
                                        "Idempotency-Key, send it again with the "
                                        "same one; else look for the change first";
    static const char *const outcomes[] = {"none", "open", "final"};
    enum http_status status = http_status_of(error);
    enum err err = err_by_name(error->name, strlen(error->name));
    enum err_outcome outcome = err_outcome(err);
    const char *name = error->name[0] != '\0' ? error->name : err_name(ERR_TIMEOUT);
    char sentence[SENTENCE_MAX];
    if (error->code == CA_OPEN)
        outcome = ERR_OUTCOME_OPEN;
    else if (outcome == ERR_OUTCOME_OPEN || !is_write)
        outcome = ERR_OUTCOME_NONE;
    snprintf(sentence, sizeof sentence, "%s",
             error->code == CA_OPEN     ? open_sentence
             : error->detail[0] != '\0' ? error->detail
                                        : ca_code_name(error->code));
    if (error->code == CA_OPEN && (err == ERR_REJECTED || err == ERR_QUOTA))
        snprintf(sentence, sizeof sentence,
                 "%s (this attempt was rejected, but an earlier attempt of the same write may "
                 "still be in flight)",
                 error->detail);
    set_error(reply, status, sentence, name, outcomes[outcome]);
    add_details(reply, error);
}
