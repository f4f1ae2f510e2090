/* certificate.h - PURE: what the authority of a cluster says about a CURVE key: whose it is, what
 * it may do, and until when.
 *
 * 64 bytes of Ed25519 signature, then a msgpack map {key, role, name, until, read, write,
 * changes_s, bytes_s, limits, read_keys, write_keys}; as text in base64url. Permissions are terms
 * and key prefixes (terms.h). The last three fields are left out unless they are set, because older
 * servers reject them. There is no start time, so that a slow clock refuses nobody. Whether it was
 * revoked is known elsewhere. */
#ifndef PROTOCOL_LOG_CERTIFICATE_H
#define PROTOCOL_LOG_CERTIFICATE_H

#include "common/keys.h"
#include "common/signature.h"
#include "protocol/log/client_limits.h"
#include "protocol/log/terms.h"

enum {
    CERTIFICATE_TEXT_MAX = 4096,
    CERTIFICATE_NAME_MAX = 100,
    CERTIFICATE_SERVER_NAME_MAX = 63,   /* it becomes the name of a member */
    CERTIFICATE_SHORT_NAME_MAX = 32,    /* below feature level 9 */
    CERTIFICATE_AUTHORITIES_MAX = 2,    /* two while the authority is replaced */
    CERTIFICATE_WARNING_S = 30 * 86400, /* before it expires */
};

#define CERTIFICATE_RATE_MAX (UINT64_C(1) << 40)

enum certificate_role { CERTIFICATE_SERVER, CERTIFICATE_CLIENT, CERTIFICATE_OPERATOR };

/* Name and terms are lent from the body. */
struct certificate {
    uint8_t key[KEY_SIZE];
    enum certificate_role role;
    struct span name;
    uint64_t until; /* seconds since 1970 */
    struct terms read, write;
    uint64_t changes_s, bytes_s; /* rates on each node; 0: no limit */
    struct client_limits limits;
    struct key_prefixes read_keys, write_keys;
};

/* Public keys of those whose signature counts. */
struct authorities {
    uint8_t at[CERTIFICATE_AUTHORITIES_MAX][SIGNING_KEY_SIZE];
    uint32_t count;
};

const char *certificate_role_name(enum certificate_role role);
bool certificate_role_parse(struct span text, enum certificate_role *role);

/* Return true if a client may read, or write, anything at all: by tag or by key. */
bool certificate_may_read(const struct certificate *certificate);
bool certificate_may_write(const struct certificate *certificate);

extern const char certificate_name_rule[];
bool certificate_name_is_valid(struct span name, enum certificate_role role);

/* Returns true for a name that releases below feature level 9 reject: one of more than 32
 * characters, or that of a client with a dot. */
bool certificate_name_is_extended(struct span name, enum certificate_role role);

/* Appends the text. ERR_LIMIT: it would be longer than CERTIFICATE_TEXT_MAX. ERR_BAD_REQUEST: it
 * has a name, a term or a rate that certificate_read would refuse; `*reason` gets a constant
 * sentence. */
MUST_USE enum err certificate_sign(const struct certificate *certificate,
                                   const struct signing_keys *authority, struct bytes *text,
                                   const char **reason);

/* Checks the signature of a text and appends the body, which certificate_read then reads.
 * ERR_DENIED: it is damaged, or of another authority; `*reason` gets a constant sentence. */
MUST_USE enum err certificate_verify(struct span text, const struct authorities *authorities,
                                     struct bytes *body, const char **reason);

/* Reads a body. A field that is not known makes it invalid, because it might be a restriction.
 * ERR_DENIED: `*reason` gets a constant sentence. */
MUST_USE enum err certificate_read(struct span body, struct certificate *certificate,
                                   const char **reason);

/* As both above, but without the signature: to show or renew what was signed here. Errors as
 * certificate_read. */
MUST_USE enum err certificate_read_text(struct span text, struct bytes *body,
                                        struct certificate *certificate, const char **reason);

/* Returns `until` of a text, without checking its signature, or 0 if it cannot be read. */
uint64_t certificate_until(struct span text);

#endif
