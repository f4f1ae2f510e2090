/* enroll_message.h - PURE: the keys and values through which a machine asks for a certificate.
 *
 *   .enroll/GROUP/requests/ID   {"host": "web1", "key": "<Z85>", "evidence": "<Base64>"}
 *   .enroll/GROUP/replies/ID    a credentials file without a secret, or "refused: REASON"
 *
 * The machine draws ID. Tickets and machines may only write requests and read replies, so they
 * cannot find or replace a request that is still waiting. */
#ifndef CMD_CHANGEAGENT_ENROLL_ENROLL_MESSAGE_H
#define CMD_CHANGEAGENT_ENROLL_ENROLL_MESSAGE_H

#include "protocol/log/certificate.h"

#define ENROLL_REFUSAL       "refused: "
#define ENROLL_TICKET_SUFFIX "-ticket"

enum {
    ENROLL_ID_SIZE = 16, /* in bytes; a key has them in hex */
    ENROLL_HOST_MAX = 64,
    ENROLL_EVIDENCE_MAX = 8192,
    ENROLL_KEY_SIZE = CERTIFICATE_NAME_MAX + 64,
    ENROLL_TTL_S = 600,
};

struct enroll_request {
    char host[ENROLL_HOST_MAX + 1];
    uint8_t key[KEY_SIZE];
    struct bytes evidence;
};

struct enroll_keys {
    char request[ENROLL_KEY_SIZE], reply[ENROLL_KEY_SIZE];
};

/* Returns the keys for an id, or their prefixes if `id` is NULL. */
struct enroll_keys enroll_keys_of(struct span group, const uint8_t *id);

/* Returns the group of a ticket or an enrolled machine, which is borrowed from its name. For any
 * other certificate, it returns an empty span. */
struct span enroll_group_of(const struct certificate *certificate);

/* Returns true if the text can be the group or the host in a name. */
bool enroll_label_is_valid(struct span label);
#define ENROLL_LABEL_RULE "1 to 64 characters from a-z A-Z 0-9 _ -, and not begin with -"

void enroll_request_encode(const struct enroll_request *request, struct bytes *out);

/* Fills a zeroed request. Returns false if the text is malformed or too large. */
bool enroll_request_decode(struct enroll_request *request, struct span text);
void enroll_request_close(struct enroll_request *request);

#endif
