/* authority_group.h - issues certificates to a group of machines, for `authority serve`.
 *
 * A new machine requests its certificate with the group's ticket, a shared credentials file that
 * only allows enrollment. This module looks up each request in the authority's directory, lets
 * signer_rules.h decide, and carries out the decision.
 *
 * The directory is read again for each operation and locked only during that operation, so other
 * commands can use it in between. A function that fails has reported the reason on stderr. */
#ifndef AUTHORITY_AUTHORITY_GROUP_H
#define AUTHORITY_AUTHORITY_GROUP_H

#include "authority/authority_options.h"
#include "authority/signer_rules.h"
#include "client/operate.h"

/* This struct must not be moved, because `rights` points into `prefixes`. */
struct authority_group {
    const struct authority_options *options;
    struct span name;
    char ticket[CERTIFICATE_NAME_MAX + 1];
    struct enroll_keys prefixes;
    struct certificate rights; /* the permissions that each machine's certificate gets */
    uint64_t for_s, per_day;
    /* A warning that the ticket or operator.cred expires soon or has expired; otherwise empty. */
    char warning[256];
    const struct ca_revocations *revoked; /* those of the cluster; the caller keeps them current */
};

enum group_check { GROUP_CHECK_NONE, GROUP_CHECK_WANTED, GROUP_CHECK_PASSED };

struct group_request {
    struct enroll_request content;
    bool is_malformed;
    /* The public key of the client that wrote the request. Only its first 16 bytes are known. */
    uint8_t writer[KEY_SIZE];
    enum group_check check;
    struct bytes reply; /* empty until the request is decided */
    char notice[256];   /* describes a refusal or an adoption; otherwise empty */
    bool is_adopted;
};

/* Checks the options, and creates the group's ticket if none has been issued yet. */
MUST_USE enum err authority_group_open(struct authority_group *group,
                                       const struct authority_options *options);

/* Sets the reply of each request that has none yet. A request is left for a later call if it must
 * first pass the --check command, or if this call has already signed its public key. `log_time_s`
 * is the timestamp of the newest request in the log. If this returns false, the caller must not
 * send any of the replies. */
bool authority_group_answer(const struct authority_group *group, struct group_request *requests,
                            size_t count, uint64_t log_time_s);

/* Sets the reply to a refusal, and logs it. */
void authority_group_refuse(struct group_request *request, const char *reason);

/* Updates `group->warning`, records the cluster's revocations, and removes the records of machines
 * whose certificates expired long ago. Both the local clock and `log_time_s`, the time according to
 * the cluster's log, must confirm the expiry, so that a single wrong clock cannot cause a removal.
 */
bool authority_group_maintain(struct authority_group *group, uint64_t log_time_s);

#endif
