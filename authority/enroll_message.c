#include "authority/enroll_message.h"

#include "common/json_out.h"
#include "common/json_scan.h"
#include "common/text.h"
#include "delivery/format/internal_keys.h"

#include <stdio.h>

enum { REQUEST_BYTES_MAX = 2 * ENROLL_EVIDENCE_MAX };

/* Appends the value of the member `quoted_name` of a JSON object to `text`. A missing member counts
 * as an empty string. Returns false if the value is not a valid string. */
static bool read_member(struct span object, const char *quoted_name, struct bytes *text)
{
    for (struct span name, value; json_next_member(&object, &name, &value);)
        if (span_is(name, quoted_name))
            return value.data[0] == '"' && json_decode_text(value, text);
    return true;
}

struct enroll_keys enroll_keys_of(struct span group, const uint8_t *id)
{
    struct enroll_keys keys;
    char name[CERTIFICATE_NAME_MAX + 1], digits[2 * ENROLL_ID_SIZE + 1] = "";
    span_to_string(name, sizeof name, group);
    if (id != NULL)
        hex_encode(id, ENROLL_ID_SIZE, digits);
    snprintf(keys.request, sizeof keys.request, ENROLL_ROOT "%s/requests/%s", name, digits);
    snprintf(keys.reply, sizeof keys.reply, ENROLL_ROOT "%s/replies/%s", name, digits);
    return keys;
}

/* The certificate must also have permission to write the group's requests. Its name alone does not
 * prove membership, because the operator may have signed a certificate with a similar name by
 * hand. */
struct span enroll_group_of(const struct certificate *certificate)
{
    struct span rest = certificate->name, group = span_take_until(&rest, '.');
    if (rest.size == 0 && span_ends_with(group, SPAN_TEXT(ENROLL_TICKET_SUFFIX)))
        group.size -= strlen(ENROLL_TICKET_SUFFIX);
    const struct enroll_keys prefixes = enroll_keys_of(group, NULL);
    for (uint32_t i = 0; i < certificate->write_keys.list.count; i++)
        if (span_is(certificate->write_keys.list.at[i], prefixes.request))
            return group;
    return SPAN("", 0);
}

bool enroll_label_is_valid(struct span label)
{
    return label.size <= ENROLL_HOST_MAX && certificate_name_is_valid(label, CERTIFICATE_CLIENT) &&
           label.data[0] != '-' && memchr(label.data, '.', label.size) == NULL;
}

void enroll_request_encode(const struct enroll_request *request, struct bytes *out)
{
    struct json_out json = {.to = out};
    char key[KEY_TEXT_SIZE];
    keys_print(request->key, key);
    json_out_begin(&json, NULL, '{');
    json_out_string(&json, "host", request->host);
    json_out_string(&json, "key", key);
    if (request->evidence.size > 0)
        json_out_base64(&json, "evidence", bytes_span(&request->evidence));
    if (request->certificate.size > 0)
        json_out_text(&json, "certificate", bytes_span(&request->certificate));
    json_out_end(&json, '}');
}

bool enroll_request_decode(struct enroll_request *request, struct span text)
{
    SCOPED(bytes) host = {0}, key = {0}, evidence = {0};
    struct json_fault fault;
    if (text.size == 0 || text.size > REQUEST_BYTES_MAX || !json_check(text, &fault))
        return false;
    struct span object = json_trim(text);
    if (object.data[0] != '{' || !read_member(object, "\"host\"", &host) ||
        !read_member(object, "\"key\"", &key) || !read_member(object, "\"evidence\"", &evidence) ||
        !read_member(object, "\"certificate\"", &request->certificate))
        return false;
    return enroll_label_is_valid(bytes_span(&host)) &&
           span_to_string(request->host, sizeof request->host, bytes_span(&host)) &&
           keys_parse(bytes_span(&key), request->key) == ERR_NONE &&
           (evidence.size == 0 || base64_decode(bytes_span(&evidence), &request->evidence)) &&
           request->evidence.size <= ENROLL_EVIDENCE_MAX;
}

void enroll_request_close(struct enroll_request *request)
{
    bytes_close(&request->evidence);
    bytes_close(&request->certificate);
}
