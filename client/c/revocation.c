/* revocation.c - takes all rights from a key, and lists those that lost them. */
#include "protocol/tables/revocations.h"

#include "client/c/client.h"
#include "client/c/reply_rows.h"

enum ca_code ca_revoke(struct ca *ca, const char *public_key, uint64_t until_s,
                       struct ca_result *result)
{
    struct revocation revocation = {.until = until_s};
    struct client_request *request = NULL;
    uint8_t key[KEY_SIZE];
    enum ca_code code = CA_OK;
    if (public_key == NULL || keys_parse(SPAN_TEXT(public_key), key) != ERR_NONE)
        code = client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "a public key has 40 characters of Z85");
    if (code == CA_OK)
        code = put_open(ca, NULL, &request);
    if (code == CA_OK) {
        memcpy(revocation.writer, key, sizeof revocation.writer);
        request->message.put.revoke = true;
        revocations_encode_body(&revocation, &request->buffer);
        code = put_set_body(ca, request);
    }
    return put_wait(ca, request, code, result);
}

static void copy_field(void *row, struct span name, const struct wire_value *value)
{
    struct ca_revocation *revocation = row;
    uint8_t key[KEY_SIZE] = {0};
    char text[KEY_TEXT_SIZE];
    if (span_is(name, "writer") && value->bytes.size == REVOCATION_WRITER_SIZE) {
        memcpy(key, value->bytes.data, value->bytes.size);
        keys_print(key, text);
        memcpy(revocation->key, text, (KEY_TEXT_SIZE - 1) / 2);
    } else if (span_is(name, "until") && value->kind == WIRE_U64) {
        revocation->until_s = value->number;
    }
}

static enum err copy_rows(void *into, const struct message *reply)
{
    struct ca_revocations *revocations = into;
    const struct reply_rows rows = {revocations->at, sizeof *revocations->at, CA_REVOCATIONS_MAX,
                                    copy_field};
    if (reply->clients_are.revoked.size == 0) /* of an older server */
        return ERR_NONE;
    return reply_rows_copy(&rows, reply->clients_are.revoked, &revocations->count);
}

enum ca_code ca_revocations(struct ca *ca, struct ca_revocations *revocations)
{
    struct client_request *request = requests_open(ca, MESSAGE_CLIENTS);
    *revocations = (struct ca_revocations){0};
    return request != NULL ? client_call(ca, request, copy_rows, revocations)
                           : client_no_memory(ca);
}
