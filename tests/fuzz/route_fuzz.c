/* route_fuzz.c - any path, query, token file and body against the parsers of the gateway. */
#include "gateway/handlers/change_encode_json.h"
#include "gateway/http/route.h"

#include "common/utf8.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_target(struct span path, struct span query)
{
    SCOPED(params) params = {0};
    char allow[64], wrong[PARAMS_WRONG_MAX];
    const struct route *route = route_find("GET", path, allow);
    if (route == NULL ||
        params_read(&params, route, path, query, 1797970000000000000ull, wrong) != ERR_NONE)
        return;
    for (int i = 0; i < PARAM_COUNT; i++) {
        struct span text = params.text[i];
        assert(text.size == 0 || (utf8_is_valid(text) && text.data[text.size] == 0));
        assert(text.size == 0 || strlen((const char *)text.data) == text.size);
    }
}

static void read_tokens(struct span text)
{
    char wrong[TOKENS_WRONG_MAX];
    struct tokens *tokens = bytes_zeroed(1, sizeof *tokens);
    enum err err = tokens_read(tokens, text, wrong);
    assert(err == ERR_NONE || strncmp(wrong, "line ", 5) == 0);
    tokens_close(tokens);
    bytes_free(tokens);
}

/* What becomes a put is one that servers can read. */
static void read_body(struct span text)
{
    SCOPED(bytes) body = {0};
    char wrong[ENCODE_WRONG_MAX];
    const char *detail;
    uint32_t count;
    if (change_encode_json(text, &(struct encode_options){0}, &body, wrong) != ERR_NONE)
        return;
    enum err err =
        change_body_check(bytes_span(&body), CHANGE_PUT, &change_limits_default, &count, &detail);
    assert(err == ERR_NONE || err == ERR_BAD_REQUEST || err == ERR_LIMIT);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span text = SPAN(data, size);
    const uint8_t *mark = size > 0 ? memchr(data, '?', size) : NULL;
    size_t path = mark != NULL ? (size_t)(mark - data) : size;
    read_target(SPAN(data, path), SPAN(data + path + (mark != NULL), size - path - (mark != NULL)));
    read_tokens(text);
    read_body(text);
    return 0;
}
