#include "cmd/changeagent/keys/prefix_put.h"

#include "cmd/changeagent/args.h"
#include "cmd/changeagent/print_text.h"
#include "cmd/changeagent/write_name.h"
#include "protocol/log/conditions.h"

static struct span span_of(struct ca_bytes bytes)
{
    return SPAN(bytes.data, bytes.size);
}

/* A deletion inherits the tags of its key. Naming them would need permission to write them. */
static void encode_change(struct prefix_put *put, const struct difference *difference)
{
    const struct ca_row *row = difference->to;
    struct change change = {.has_key = true,
                            .key = difference->key,
                            .removes = row == NULL,
                            .headers = put->deletion_headers};
    if (row != NULL) {
        for (uint32_t i = 0; i < row->tag_count; i++)
            change.tags.at[change.tags.count++] = span_of(row->tags[i]);
        change.type = row->type;
        change.ctype = span_of(row->ctype);
        change.headers = span_of(row->headers);
        change.data = span_of(row->data);
    }
    change_body_add(&put->changes, &change);
}

/* Encodes what precedes the changes. */
static void begin_body(struct bytes *body, const struct prefix_put *put, uint64_t base)
{
    SCOPED(bytes) expect = {0};
    const struct condition unchanged = {
        .is_prefix = true, .name = SPAN_TEXT(put->prefix), .id = base};
    conditions_encode_begin(&expect, 1);
    conditions_encode(&expect, &unchanged);
    const struct change_terms terms = {.expect = bytes_span(&expect)};
    change_body_begin_on(body, &terms, (uint32_t)put->count);
}

void prefix_put_add(struct prefix_put *put, const struct difference *difference)
{
    size_t before = put->changes.size;
    encode_change(put, difference);
    put->changes_size += put->changes.size - before;
    put->count++;
    if (!prefix_put_fits(put))
        bytes_clear(&put->changes);
}

bool prefix_put_fits(const struct prefix_put *put)
{
    return put->count <= put->limits->changes_max &&
           prefix_put_size(put) <= put->limits->body_bytes_max;
}

bool prefix_put_has_room(const struct prefix_put *put, const struct difference *difference)
{
    SCOPED(prefix_put) larger = *put;
    larger.changes = (struct bytes){0};
    prefix_put_add(&larger, difference);
    return prefix_put_fits(&larger);
}

uint64_t prefix_put_size(const struct prefix_put *put)
{
    SCOPED(bytes) start = {0};
    begin_body(&start, put, UINT64_MAX);
    return start.size + put->changes_size;
}

int prefix_put_write(const struct prefix_put *put, struct ca *ca, uint64_t base,
                     const char *command, struct ca_result *result)
{
    SCOPED(bytes) body = {0};
    begin_body(&body, put, base);
    bytes_append_span(&body, bytes_span(&put->changes));
    if (ca_put_body(ca, NULL, (struct ca_bytes){body.data, body.size}, NULL, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    while (ca_next(ca, result) != CA_OK)
        ca_poll(ca, 1000);
    if (result->error.code == CA_OK)
        return EXIT_OK;
    int exit = args_fail(&result->error);
    if (result->error.code == CA_OPEN) {
        char name[WRITE_NAME_MAX];
        write_name_print(&result->write, name);
        print_stderr("%s: to learn whether it was written: changeagent write outcome %s", command,
                     name);
    }
    return exit;
}

void prefix_put_close(struct prefix_put *put)
{
    bytes_close(&put->changes);
}
