/* authority_group.h - the machines of one group in the folder of an authority.
 *
 * It finds the facts for signer_rules.h, and carries out the decisions. Each function reads the
 * folder again and locks it only until it returns, so other commands can use it in between.
 * A function that fails has reported the reason on stderr. */
#ifndef CMD_CHANGEAGENT_ADMIN_AUTHORITY_GROUP_H
#define CMD_CHANGEAGENT_ADMIN_AUTHORITY_GROUP_H

#include "cmd/changeagent/args.h"
#include "cmd/changeagent/enroll/signer_rules.h"

/* It must not be moved, because `rights` borrows from `prefixes`. */
struct authority_group {
    const struct args *args;
    struct span name;
    char ticket[CERTIFICATE_NAME_MAX + 1];
    struct enroll_keys prefixes;
    struct certificate rights; /* of each machine */
    uint64_t for_s, per_day;
    char warning[256]; /* about the expiry of the ticket or of operator.cred; may be empty */
};

enum group_check { GROUP_CHECK_NONE, GROUP_CHECK_WANTED, GROUP_CHECK_PASSED };

struct group_request {
    struct enroll_request content;
    bool is_malformed;
    uint8_t writer[KEY_SIZE]; /* only the first 16 bytes are known */
    enum group_check check;
    struct bytes reply; /* empty until the request is decided */
};

/* Reads the arguments of `authority serve`, and signs the group's first ticket if it has none.
 * Returns an exit code. */
int authority_group_open(struct authority_group *group, const struct args *args);

/* Decides the requests that have no reply. One that needs the check, or repeats a key that was just
 * signed, is left for another call. After a failure, none of the replies may be sent.
 * `log_time_s` is the time of the newest request. */
bool authority_group_answer(const struct authority_group *group, struct group_request *requests,
                            size_t count, uint64_t log_time_s);

/* Sets the reply to a refusal, and logs it. */
void authority_group_refuse(struct group_request *request, const char *reason);

/* Updates `warning`, and removes the machines that have long expired both by the local clock and by
 * `log_time_s`, so that one wrong clock removes nothing. */
bool authority_group_maintain(struct authority_group *group, uint64_t log_time_s);

#endif
