#include "cmd/changeagent/data/put_headers.h"

#include "common/bytes.h"
#include "common/text.h"
#include "common/utf8.h"
#include "delivery/format/row_header.h"

#include <string.h>

enum { MESSAGE_BYTES_MAX = 4096 };

static bool is_given_twice(const struct put_headers *headers, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(headers->texts[i], headers->texts[count]) == 0)
            return true;
    return false;
}

bool put_headers_check_message(const struct args *args, const char *message)
{
    if (message == NULL ||
        (strlen(message) <= MESSAGE_BYTES_MAX && utf8_is_valid(SPAN_TEXT(message))))
        return true;
    return ARGS_REJECT(args, "--message must be UTF-8 of at most %d bytes", MESSAGE_BYTES_MAX);
}

int put_headers_read(const struct args *args, struct put_headers *headers, struct ca_change *change)
{
    bool states_mark = args->is_private || args->is_public;
    if (args->is_private && args->is_public)
        return args_usage(args, "give either --mark-private or --mark-public, not both");
    for (uint32_t i = 0; i < args->headers.count; i++) {
        char *text = string_copy(args->headers.at[i]);
        char *equals = strchr(text, '=');
        headers->texts[i] = text;
        if (equals == NULL)
            return args_usage(args, "--header %s: write NAME=VALUE", text);
        *equals = 0;
        if (is_given_twice(headers, i) || (states_mark && strcmp(text, PRIVATE_HEADER) == 0) ||
            (args->message != NULL && strcmp(text, MESSAGE_HEADER) == 0))
            return args_usage(args, "the header %s is given twice", text);
        headers->pairs[2 * i] = text;
        headers->pairs[2 * i + 1] = equals + 1;
    }
    uint32_t count = args->headers.count;
    headers->pairs[2 * count] = PRIVATE_HEADER;
    headers->pairs[2 * count + 1] = args->is_private ? PRIVATE_VALUE : PUBLIC_VALUE;
    count += states_mark;
    headers->pairs[2 * count] = MESSAGE_HEADER;
    headers->pairs[2 * count + 1] = args->message;
    change->headers = (struct ca_headers){headers->pairs, count + (args->message != NULL)};
    return put_headers_check_message(args, args->message) ? EXIT_OK : EXIT_USAGE;
}

void put_headers_add(struct put_headers *headers, struct ca_change *change, const char *name,
                     const char *value)
{
    size_t count = change->headers.count;
    for (size_t i = 0; i < count; i++)
        if (strcmp(headers->pairs[2 * i], name) == 0)
            return;
    headers->pairs[2 * count] = name;
    headers->pairs[2 * count + 1] = value;
    change->headers.count++;
}

void put_headers_close(struct put_headers *headers)
{
    for (int i = 0; i < ARGS_LIST_MAX; i++)
        bytes_free(headers->texts[i]);
    *headers = (struct put_headers){0};
}
