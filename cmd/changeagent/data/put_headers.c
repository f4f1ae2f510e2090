#include "cmd/changeagent/data/put_headers.h"

#include "common/bytes.h"
#include "common/text.h"

#include <string.h>

static bool is_given_twice(const struct put_headers *headers, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(headers->texts[i], headers->texts[count]) == 0)
            return true;
    return false;
}

int put_headers_read(const struct args *args, struct put_headers *headers, struct ca_change *change)
{
    for (uint32_t i = 0; i < args->headers.count; i++) {
        char *text = string_copy(args->headers.at[i]);
        char *equals = strchr(text, '=');
        headers->texts[i] = text;
        if (equals == NULL)
            return args_usage(args, "--header %s: write NAME=VALUE", text);
        *equals = 0;
        if (is_given_twice(headers, i))
            return args_usage(args, "the header %s is given twice", text);
        headers->pairs[2 * i] = text;
        headers->pairs[2 * i + 1] = equals + 1;
    }
    change->headers = (struct ca_headers){headers->pairs, args->headers.count};
    return EXIT_OK;
}

void put_headers_close(struct put_headers *headers)
{
    for (int i = 0; i < ARGS_LIST_MAX; i++)
        bytes_free(headers->texts[i]);
    *headers = (struct put_headers){0};
}
