/* signer_rules.h - PURE: decides how the signer (`authority serve`) answers a certificate request
 * from a machine of its group.
 *
 * A machine is named GROUP.HOST.RANDOM, and that name is never given to a second public key. A
 * request has no influence on the role or the permissions of a certificate. */
#ifndef AUTHORITY_SIGNER_RULES_H
#define AUTHORITY_SIGNER_RULES_H

#include "authority/enroll_message.h"

enum { SIGNER_RANDOM_SIZE = 3, SIGNER_DAY_S = 86400 };

enum signer_kind {
    SIGNER_KIND_UNKNOWN,
    SIGNER_KIND_TICKET,
    SIGNER_KIND_MACHINE,
    SIGNER_KIND_OTHER
};

/* What the authority has recorded about the holder of a public key. Keys are looked up by their
 * first 16 bytes, because the cluster uses only those bytes to identify writers and revoked keys.
 * The struct is zeroed for an unknown key. */
struct signer_holder {
    /* Whether the holder is a machine of the signer's group, the group's ticket (its shared
     * credentials for enrollment), or neither. */
    enum signer_kind kind;
    struct span name;
    uint8_t key[KEY_SIZE]; /* the newest public key that was certified for `name` */
    uint64_t until_s;      /* the latest expiry among the certificates for `name` */
    bool is_revoked;
};

struct signer_facts {
    struct span group;
    uint64_t for_s, now_s;
    const struct enroll_request *request; /* NULL if the request is malformed */
    struct signer_holder writer;          /* the client that wrote the request to the log */
    struct signer_holder holder;          /* the holder of the public key in the request */
    bool needs_check; /* a --check command is set, and this request has not passed it yet */
    /* True if the stored credentials file of `holder` has the group's current permissions and
     * trusted authorities. */
    bool is_up_to_date;
    bool is_day_full; /* the --per-day limit on new machines has been reached */
};

enum signer_step {
    SIGNER_STEP_REFUSE,
    SIGNER_STEP_CHECK,  /* run --check, and decide again if it succeeds */
    SIGNER_STEP_ENROLL, /* sign the key under a new name */
    SIGNER_STEP_RENEW,  /* sign the key under the holder's existing name */
    SIGNER_STEP_REPEAT, /* reply with the holder's stored credentials file */
};

struct signer_decision {
    enum signer_step step;
    const char *reason; /* why the request is rejected; a static string */
    uint64_t until_s;   /* the expiry time of the new certificate, if one is signed */
};

enum signer_kind signer_rules_kind(struct span group, const struct certificate *certificate);

/* Returns true if `shown`, the certificate in the request, may stand in for records that a restore
 * has lost. The caller checks its signature, and that its name is free. A ticket is never adopted,
 * because `authority revoke` could then succeed and miss a ticket that works afterwards. */
bool signer_rules_adopts(const struct signer_facts *facts, const struct certificate *shown);

/* Returns true if `shown` is a renewal of the holder's certificate that a restore has lost. The
 * caller checks its signature. */
bool signer_rules_lost_renewal(const struct signer_facts *facts, const struct certificate *shown);

struct signer_decision signer_rules_decide(const struct signer_facts *facts);

/* Returns true if the authority may remove all records of `holder`. */
bool signer_rules_forgets(const struct signer_holder *holder, uint64_t now_s);

#endif
