#include "client/c/checkpoint/s3_reply.h"

#include "common/text.h"

#include <stdio.h>

static const struct {
    const char *name;
    char character;
} entities[] = {{"&amp;", '&'}, {"&lt;", '<'},    {"&gt;", '>'},  {"&quot;", '"'},
                {"&#34;", '"'}, {"&apos;", '\''}, {"&#39;", '\''}};

/* Decodes the character at *at, and advances past it. */
static char take_character(const char **at)
{
    for (size_t i = 0; i < COUNT_OF(entities); i++) {
        if (string_starts_with(*at, entities[i].name)) {
            *at += strlen(entities[i].name);
            return entities[i].character;
        }
    }
    char character = *(*at)++;
    if (character < ' ' || character > '~')
        return ' ';
    return character;
}

/* Copies the text that follows the XML start tag `tag`, truncated if necessary. The result is empty
 * if the body does not contain the tag. */
static void copy_element(const struct s3_reply *reply, const char *tag, char *text, size_t capacity)
{
    const char *at = strstr(reply->body, tag);
    size_t size = 0;
    at = at != NULL ? at + strlen(tag) : "";
    while (*at != '\0' && *at != '<' && size + 1 < capacity)
        text[size++] = take_character(&at);
    text[size] = '\0';
}

bool s3_reply_append(struct s3_reply *reply, struct span data)
{
    bool fits = span_to_string(reply->body + reply->size, sizeof reply->body - reply->size, data);
    reply->size = min_u64(reply->size + data.size, S3_BODY_MAX);
    return fits;
}

bool s3_reply_is_denial(const struct s3_reply *reply)
{
    return reply->status == 401 || reply->status == 403;
}

bool s3_reply_may_need_signature(const struct s3_reply *reply)
{
    return reply->status == 400 || s3_reply_is_denial(reply);
}

bool s3_reply_region(const struct s3_reply *reply, char region[S3_REGION_MAX])
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    copy_element(reply, "<Region>", region, S3_REGION_MAX);
    return region[0] != '\0' && strspn(region, allowed) == strlen(region);
}

void s3_reply_describe(const struct s3_reply *reply, const char *advice, char *text,
                       size_t capacity)
{
    char code[64], message[200], error[sizeof code + sizeof message + 8] = "";
    copy_element(reply, "<Code>", code, sizeof code);
    copy_element(reply, "<Message>", message, sizeof message);
    if (code[0] != '\0')
        snprintf(error, sizeof error, " (%s%s%s)", code, message[0] != '\0' ? ": " : "", message);
    snprintf(text, capacity, "the server replied with status %ld%s%s%s", reply->status, error,
             advice != NULL ? "; " : "", advice != NULL ? advice : "");
}
