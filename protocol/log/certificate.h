/* certificate.h - PURE: signs and parses certificates. A certificate is signed by the cluster's
 * certificate authority, and binds a CURVE public key to a name, permissions and an expiry time.
 *
 * A certificate is a 64-byte Ed25519 signature followed by the body, a msgpack map {key, role,
 * name, until, read, write, changes_s, bytes_s, limits, read_keys, write_keys}. Its text form is
 * base64url. Permissions are given as tag patterns, called terms, and as key prefixes (terms.h).
 * The fields limits, read_keys and write_keys are omitted unless they are set, because older
 * servers reject these fields. There is no start time, so that a server with a slow clock does not
 * reject a new certificate. This module does not check for revocation. */
#ifndef PROTOCOL_LOG_CERTIFICATE_H
#define PROTOCOL_LOG_CERTIFICATE_H

#include "common/keys.h"
#include "common/signature.h"
#include "protocol/log/client_limits.h"
#include "protocol/log/terms.h"

enum {
    CERTIFICATE_TEXT_MAX = 4096,
    CERTIFICATE_NAME_MAX = 100,
    CERTIFICATE_SERVER_NAME_MAX = 63,   /* a server's name becomes its member name */
    CERTIFICATE_SHORT_NAME_MAX = 32,    /* the longest name before feature level 9 */
    CERTIFICATE_AUTHORITIES_MAX = 2,    /* the old and the new authority, during a rotation */
    CERTIFICATE_WARNING_S = 30 * 86400, /* warnings begin this long before expiry */
};

#define CERTIFICATE_RATE_MAX (UINT64_C(1) << 40)

enum certificate_role { CERTIFICATE_SERVER, CERTIFICATE_CLIENT, CERTIFICATE_OPERATOR };

/* A parsed certificate. The name and the terms are borrowed from the encoded body. */
struct certificate {
    uint8_t key[KEY_SIZE];
    enum certificate_role role;
    struct span name;
    uint64_t until; /* seconds since 1970 */
    struct terms read, write;
    uint64_t changes_s, bytes_s; /* rate limits per second on each node; 0 means unlimited */
    struct client_limits limits;
    struct key_prefixes read_keys, write_keys;
};

/* The public keys of the trusted authorities. */
struct authorities {
    uint8_t at[CERTIFICATE_AUTHORITIES_MAX][SIGNING_KEY_SIZE];
    uint32_t count;
};

const char *certificate_role_name(enum certificate_role role);
bool certificate_role_parse(struct span text, enum certificate_role *role);

/* These functions return true if the certificate grants any read permission or any write
 * permission, respectively, whether by tag or by key prefix. */
bool certificate_may_read(const struct certificate *certificate);
bool certificate_may_write(const struct certificate *certificate);

extern const char certificate_name_rule[];
bool certificate_name_is_valid(struct span name, enum certificate_role role);

/* Returns true for a name that is rejected by versions older than feature level 9: a name of more
 * than 32 characters, or a client name that contains a dot. */
bool certificate_name_is_extended(struct span name, enum certificate_role role);

/* Signs a certificate and appends its text form to `text`. Returns ERR_LIMIT if the text is longer
 * than CERTIFICATE_TEXT_MAX, or ERR_BAD_REQUEST if certificate_read would reject the name, a term
 * or a rate. On error, `*reason` points to a static message. */
MUST_USE enum err certificate_sign(const struct certificate *certificate,
                                   const struct signing_keys *authority, struct bytes *text,
                                   const char **reason);

/* Verifies the signature of a certificate in text form, and appends its body to `body` for
 * certificate_read. Returns ERR_DENIED, with a static message in `*reason`, if the certificate is
 * corrupt or was signed by another authority. */
MUST_USE enum err certificate_verify(struct span text, const struct authorities *authorities,
                                     struct bytes *body, const char **reason);

/* Parses the body of a certificate. Returns ERR_DENIED, with a static message in `*reason`, if the
 * body is invalid. A body with an unknown field is rejected, because the field might be a
 * restriction that this version cannot enforce. */
MUST_USE enum err certificate_read(struct span body, struct certificate *certificate,
                                   const char **reason);

/* Decodes and parses a certificate in text form without verifying its signature, in order to show
 * or renew a certificate that was signed locally. Returns the same errors as certificate_read. */
MUST_USE enum err certificate_read_text(struct span text, struct bytes *body,
                                        struct certificate *certificate, const char **reason);

/* Returns the expiry time of a certificate in text form, without checking its signature, or 0 if it
 * cannot be read. */
uint64_t certificate_until(struct span text);

#endif
