/* json_fuzz.c - any bytes as JSON: the scanner accepts what Jansson accepts, and a change that was
 * read and written again is the same. */
#include "protocol/export/change_json.h"
#include "common/json_scan.h"

#include <assert.h>
#include <jansson.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Jansson takes a NUL behind a number for the end, and converts what it reads, so it also refuses
 * what no C type holds. */
static bool is_beyond_jansson(const json_error_t *error)
{
    enum json_error_code code = json_error_code(error);
    return code == json_error_numeric_overflow || code == json_error_null_byte_in_key ||
           strstr(error->text, "invalid Unicode") != NULL;
}

static void compare(struct span text, bool accepted)
{
    json_error_t error;
    json_t *value = json_loadb((const char *)text.data, text.size,
                               JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &error);
    if (value != NULL)
        assert(accepted || memchr(text.data, 0, text.size) != NULL);
    else
        assert(!accepted || is_beyond_jansson(&error));
    json_decref(value);
}

static void again(const struct change *change)
{
    SCOPED(bytes) text = {0};
    SCOPED(change_json) back = {0};
    char wrong[CHANGE_JSON_WRONG_MAX];
    struct json_fault fault;
    change_json_write(0, 0, change, &text);
    bool fine = json_check(bytes_span(&text), &fault);
    assert(fine || fault.at > 0);
    if (!fine) /* data at the limit of the depth is one level deeper now */
        return;
    enum err err = change_json_read(&back, bytes_span(&text), wrong);
    assert(err == ERR_NONE && back.change.type == change->type);
    assert(span_equal(back.change.key, change->key));
    assert(span_equal(back.change.headers, change->headers));
    assert(back.change.tags.count == change->tags.count);
    assert(back.change.data.size <= change->data.size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct json_fault fault;
    struct span text = SPAN(data, size);
    char wrong[CHANGE_JSON_WRONG_MAX];
    SCOPED(change_json) json = {0};
    bool accepted = json_check(text, &fault);
    assert(fault.at <= size);
    compare(text, accepted);
    if (accepted && change_json_read(&json, text, wrong) == ERR_NONE)
        again(&json.change);
    return 0;
}
