/* certificate_fuzz.c - hostile bodies of certificates, and answers of DNS, which servers read
 * before they trust anybody: no crash, and what is taken can be signed and says the same. */
#include "protocol/log/certificate.h"

#include "protocol/net/srv_lookup.h"
#include "protocol/wire.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void sign_again(const struct certificate *first)
{
    SCOPED(bytes) text = {0}, body = {0};
    struct signing_keys keys = {.secret = {1}};
    struct authorities authorities = {.count = 1};
    struct certificate second;
    const char *reason;
    signing_keys_complete(&keys);
    memcpy(authorities.at[0], keys.public_key, SIGNING_KEY_SIZE);
    enum err err = certificate_sign(first, &keys, &text, &reason);
    assert(err == ERR_NONE || err == ERR_LIMIT);
    if (err != ERR_NONE)
        return;
    err = certificate_verify(bytes_span(&text), &authorities, &body, &reason);
    assert(err == ERR_NONE);
    err = certificate_read(bytes_span(&body), &second, &reason);
    assert(err == ERR_NONE && second.role == first->role && second.until == first->until);
    assert(second.read.all == first->read.all && second.write.all == first->write.all);
    assert(second.changes_s == first->changes_s && second.bytes_s == first->bytes_s);
}

static void read_and_sign(struct span body)
{
    struct certificate certificate;
    const char *reason;
    if (certificate_read(body, &certificate, &reason) == ERR_NONE)
        sign_again(&certificate);
}

/* The first byte says how many fields follow those that each certificate has. */
static void read_rest(struct span data)
{
    static const char rest[] = "\xa4role\xa6"
                               "client\xa4name\xa3"
                               "app\xa5until\x7f";
    const uint8_t key[KEY_SIZE] = {0};
    SCOPED(bytes) body = {0};
    if (data.size == 0)
        return;
    wire_pack_map(&body, 4 + data.data[0] % 8);
    wire_pack_text(&body, SPAN_TEXT("key"));
    wire_pack_bin(&body, SPAN(key, KEY_SIZE));
    bytes_append(&body, rest, strlen(rest));
    bytes_append(&body, data.data + 1, data.size - 1);
    read_and_sign(bytes_span(&body));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct srv_answer answer;
    read_and_sign(SPAN(data, size));
    read_rest(SPAN(data, size));
    if (srv_answer_read(SPAN(data, size), &answer) == ERR_NONE)
        assert(answer.count <= SRV_TARGETS_MAX);
    return 0;
}
