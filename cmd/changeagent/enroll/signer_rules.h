/* signer_rules.h - PURE: decides what the signer of a group does with a request.
 *
 * A machine is named GROUP.HOST.RANDOM, and no second key ever gets that name. A request has no
 * influence on the role or the permissions of a certificate. */
#ifndef CMD_CHANGEAGENT_ENROLL_SIGNER_RULES_H
#define CMD_CHANGEAGENT_ENROLL_SIGNER_RULES_H

#include "cmd/changeagent/enroll/enroll_message.h"

enum { SIGNER_RANDOM_SIZE = 3, SIGNER_DAY_S = 86400 };

enum signer_kind {
    SIGNER_KIND_UNKNOWN,
    SIGNER_KIND_TICKET,
    SIGNER_KIND_MACHINE,
    SIGNER_KIND_OTHER
};

/* What the authority has recorded for the first 16 bytes of a key, by which the cluster identifies
 * writers and revocations. It is zeroed for an unknown key. */
struct signer_holder {
    enum signer_kind kind; /* in the signer's group */
    struct span name;
    uint8_t key[KEY_SIZE]; /* the newest key of that name */
    uint64_t until_s;      /* the latest expiry among the certificates of that name */
    bool is_revoked;
};

struct signer_facts {
    struct span group;
    uint64_t for_s, now_s;
    const struct enroll_request *request; /* NULL if it is malformed */
    struct signer_holder writer;          /* of the change that contains the request */
    struct signer_holder holder;          /* of the requested key */
    bool needs_check;   /* there is a --check, which this request has not passed yet */
    bool is_up_to_date; /* the holder's file has the group's current permissions and authorities */
    bool is_day_full;   /* --per-day allows no more names */
};

enum signer_step {
    SIGNER_STEP_REFUSE,
    SIGNER_STEP_CHECK,  /* run --check, and decide again if it succeeds */
    SIGNER_STEP_ENROLL, /* sign the key under a new name */
    SIGNER_STEP_RENEW,  /* sign it under the holder's name */
    SIGNER_STEP_REPEAT, /* reply with the holder's file */
};

struct signer_decision {
    enum signer_step step;
    const char *reason; /* of a refusal; a constant */
    uint64_t until_s;   /* of a new certificate */
};

enum signer_kind signer_rules_kind(struct span group, const struct certificate *certificate);

struct signer_decision signer_rules_decide(const struct signer_facts *facts);

/* Returns true if the authority may remove all records of this name. */
bool signer_rules_forgets(const struct signer_holder *holder, uint64_t now_s);

#endif
