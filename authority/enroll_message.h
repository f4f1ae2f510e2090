/* enroll_message.h - PURE: the keys and values through which a machine asks for a certificate.
 *
 *   .enroll/GROUP/requests/ID   {"host": "web1", "key": "<Z85>", "evidence": "<Base64>",
 *                                "certificate": "<the one that the machine has, if any>"}
 *   .enroll/GROUP/replies/ID    a credentials file without a secret, or "refused: REASON"
 *
 * The machine chooses ID at random. It authenticates with its own certificate or with a ticket, a
 * credentials file that its group shares for enrollment. Both allow writing requests and reading
 * replies, but not reading requests, so a machine cannot find or replace the pending request of
 * another machine. */
#ifndef AUTHORITY_ENROLL_MESSAGE_H
#define AUTHORITY_ENROLL_MESSAGE_H

#include "protocol/log/certificate.h"

#define ENROLL_REFUSAL       "refused: "
#define ENROLL_TICKET_SUFFIX "-ticket"

enum {
    ENROLL_ID_SIZE = 16, /* the size of ID in bytes; ID is hex-encoded in the keys */
    ENROLL_HOST_MAX = 64,
    ENROLL_EVIDENCE_MAX = 8192,
    ENROLL_KEY_SIZE = CERTIFICATE_NAME_MAX + 64,
    ENROLL_TTL_S = 600,
};

struct enroll_request {
    char host[ENROLL_HOST_MAX + 1];
    uint8_t key[KEY_SIZE];
    struct bytes evidence, certificate;
};

struct enroll_keys {
    char request[ENROLL_KEY_SIZE], reply[ENROLL_KEY_SIZE];
};

/* Returns the request key and the reply key for `id`, or their prefixes if `id` is NULL. */
struct enroll_keys enroll_keys_of(struct span group, const uint8_t *id);

/* Returns the group name if the certificate belongs to a ticket or an enrolled machine, and
 * otherwise an empty span. The result points into `certificate->name`. */
struct span enroll_group_of(const struct certificate *certificate);

/* Returns true if `label` is valid as the GROUP or HOST part of a machine's certificate name,
 * GROUP.HOST.RANDOM. */
bool enroll_label_is_valid(struct span label);
#define ENROLL_LABEL_RULE "1 to 64 characters from a-z A-Z 0-9 _ -, and not begin with -"

void enroll_request_encode(const struct enroll_request *request, struct bytes *out);

/* Fills a zeroed request. Returns false if the text is malformed or too large. */
bool enroll_request_decode(struct enroll_request *request, struct span text);
void enroll_request_close(struct enroll_request *request);

#endif
