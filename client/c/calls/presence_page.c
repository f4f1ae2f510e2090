/* presence_page.c - lists the named watchers that have contacted a given node, a page at a time. */
#include "client/c/handle/client.h"

#include "client/c/calls/reply_rows.h"
#include "protocol/tables/consumer_set.h"

#include <stdlib.h>

struct row {
    struct ca_presence_info info;
    char name[CONSUMER_LONG_NAME_MAX + 1];
};

struct search {
    struct ca_presence_page *page;
    uint8_t resume[8];
    size_t resume_size;
};

static const struct reply_column columns[] = {
    REPLY_COLUMN("name", WIRE_TEXT, row, name),
    REPLY_COLUMN("process", WIRE_U64, row, info.process),
    REPLY_COLUMN("age_ms", WIRE_U64, row, info.age_ms),
    REPLY_COLUMN("known_ms", WIRE_U64, row, info.known_ms),
    {0},
};

/* Copies the rows into one allocation, with the names stored after the array of rows. `rest.size`
 * bytes are enough for all names, because a name with its NUL is no longer than the msgpack
 * encoding of its row. */
static enum err copy_rows(struct ca_presence_page *page, struct span rest)
{
    const struct reply_rows rows = {.columns = columns};
    struct wire_value array;
    if (!wire_next(&rest, &array) || array.kind != WIRE_ARRAY || array.number > rest.size)
        return ERR_BAD_MESSAGE;
    page->at = malloc(array.number * sizeof *page->at + rest.size + 1);
    if (page->at == NULL)
        return ERR_NOMEM;
    char *names = (char *)(page->at + array.number);
    while (page->count < array.number) {
        struct row row = {.info.name = names};
        if (!reply_rows_copy_row(&rows, &rest, &row))
            return ERR_BAD_MESSAGE;
        names = stpcpy(names, row.name) + 1;
        page->at[page->count++] = row.info;
    }
    return ERR_NONE;
}

static enum err copy_page(void *into, const struct message *reply)
{
    const struct message_presence_page_is *is = &reply->presence_page_is;
    struct search *search = into;
    *search->page = (struct ca_presence_page){.at_end = is->at_end,
                                              .listening_ms = is->listening_ms,
                                              .now = is->now,
                                              .deferred_until = is->deferred_until};
    TRY(copy_rows(search->page, is->watchers));
    search->resume_size = min_u64(is->resume.size, sizeof search->resume);
    if (search->resume_size > 0)
        memcpy(search->resume, is->resume.data, search->resume_size);
    return is->at_end || search->page->count > 0 || is->resume.size > 0 ? ERR_NONE
                                                                        : ERR_BAD_MESSAGE;
}

static enum ca_code read_page(struct ca *ca, int slot, const struct ca_consumer_query *query,
                              struct search *search)
{
    struct client_request *request = requests_open(ca, MESSAGE_PRESENCE_PAGE);
    if (request == NULL)
        return client_no_memory(ca);
    request->preferred = (uint32_t)slot;
    request->pinned = true;
    request->message.presence_page =
        (struct message_presence_page){.pattern = client_text(query->pattern),
                                       .after = client_text(query->after),
                                       .limit = query->limit,
                                       .resume = SPAN(search->resume, search->resume_size)};
    return client_call(ca, request, copy_page, search);
}

enum ca_code ca_presence_page(struct ca *ca, int slot, const struct ca_consumer_query *query,
                              struct ca_presence_page *page)
{
    static const struct ca_consumer_query all;
    struct search search = {.page = page};
    query = query != NULL ? query : &all;
    *page = (struct ca_presence_page){0};
    if (client_text(query->pattern).size > 2 * CONSUMER_LONG_NAME_MAX ||
        client_text(query->after).size > CONSUMER_LONG_NAME_MAX)
        return client_fail(ca, CA_USAGE, ERR_LIMIT,
                           "a pattern must have at most 256 characters, and a name at most 128");
    enum ca_code code = client_pin_slot(ca, slot);
    while (code == CA_OK && page->count == 0 && !page->at_end) {
        ca_presence_page_close(page);
        code = read_page(ca, slot, query, &search);
    }
    if (code != CA_OK)
        ca_presence_page_close(page);
    return code;
}

void ca_presence_page_close(struct ca_presence_page *page)
{
    free(page->at);
    *page = (struct ca_presence_page){0};
}
