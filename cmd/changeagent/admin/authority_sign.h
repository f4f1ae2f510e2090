/* authority_sign.h - signs names, and decides which key and which end each certificate gets.
 *
 * Nothing is written here; the results are added to a batch. Functions return an exit code. */
#ifndef CMD_CHANGEAGENT_ADMIN_AUTHORITY_SIGN_H
#define CMD_CHANGEAGENT_ADMIN_AUTHORITY_SIGN_H

#include "cmd/changeagent/admin/authority_batch.h"
#include "cmd/changeagent/args.h"

enum {
    AUTHORITY_FOR_MIN_S = 3600,
    AUTHORITY_FOR_MAX_S = 3650 * 86400,
    AUTHORITY_SAME_END_S = 60, /* a certificate may end this much later than was asked for */
};

/* What is signed, and with what. */
struct signing {
    const struct args *args;
    struct authority *authority;
    const struct authority *also; /* trusted beside it; NULL: none */
    const struct authority *from; /* whose keys and rights are taken over; often `authority` */
    uint64_t for_s;               /* 0: as usual for the role, or with `is_all` as before */
    bool is_all;                  /* every name is signed again */
    struct authority_batch *batch;
};

/* `key` is NULL unless the key was made elsewhere. */
int authority_sign_name(const struct signing *signing, enum certificate_role role, struct span name,
                        const struct span *key);

/* Signs every name that `from` knows and has not revoked. */
int authority_sign_all(const struct signing *signing);

/* Signs a finished certificate, and fills in the credentials except for the secret key. It adds
 * nothing to the batch. Returns NULL, or a constant string that says what is wrong. */
const char *authority_sign_certificate(const struct signing *signing,
                                       const struct certificate *certificate,
                                       struct credentials *to);

/* Reports a usage error about a name. */
int authority_refuse_name(const struct args *args, const char *why, struct span name);

#endif
