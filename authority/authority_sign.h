/* authority_sign.h - signs certificates, and decides which public key and which expiry time each
 * certificate gets.
 *
 * This module writes no files; it collects the new credentials in a batch (authority_batch.h). */
#ifndef AUTHORITY_AUTHORITY_SIGN_H
#define AUTHORITY_AUTHORITY_SIGN_H

#include "authority/authority_batch.h"
#include "authority/authority_options.h"

enum {
    AUTHORITY_FOR_MIN_S = 3600,
    AUTHORITY_FOR_MAX_S = 3650 * 86400,
    AUTHORITY_SAME_END_S = 60, /* a certificate may expire this much later than requested */
};

/* The parameters of one signing command. */
struct signing {
    const struct authority_options *options;
    struct authority *authority;
    const struct authority *also; /* a second authority that the new credentials trust, or NULL */
    /* The source of the existing keys and permissions; often the same as `authority`. */
    const struct authority *from;
    /* The lifetime of the new certificates. 0 selects the role's default or, with `is_all`, the
     * lifetime of each name's previous certificate. */
    uint64_t for_s;
    bool is_all; /* every name is signed again */
    struct authority_batch *batch;
};

/* Signs a certificate for one name. `key` is a public key that was generated elsewhere, or NULL to
 * keep the name's key or generate a new one. */
MUST_USE enum err authority_sign_name(const struct signing *signing, enum certificate_role role,
                                      struct span name, const struct span *key);

/* Signs a new certificate for every name that the authority `signing->from` has certified and not
 * revoked. */
MUST_USE enum err authority_sign_all(const struct signing *signing);

/* Signs `certificate`, whose fields must all be set, and fills in the credentials `to`, except for
 * their secret key. It adds nothing to the batch. Returns NULL, or a constant string that says what
 * is wrong. */
const char *authority_sign_certificate(const struct signing *signing,
                                       const struct certificate *certificate,
                                       struct credentials *to);

#endif
