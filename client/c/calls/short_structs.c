/* short_structs.c - ABI-compatible versions of ca_members and ca_validators, for programs compiled
 * with an older header whose structs had shorter address fields. An address that does not fit is
 * left empty, because a truncated address could name another host. */
#include "client/c/handle/client.h"

#include "common/text.h"

#include <stdlib.h>

#undef ca_member
#undef ca_members
#undef ca_validator
#undef ca_validators

struct ca_member {
    char node[40], name[72], peer[136], api[136], key[48], role[16], wish[16], state[16];
    uint64_t incarnation, changed;
    bool leader, has_progress;
    uint64_t match, silent_ms;
    uint32_t percent;
    char spare[CA_SPARE];
};

struct ca_members {
    struct ca_member at[CA_MEMBERS_MAX];
    uint32_t count;
    bool done, joint, stale;
    char waits_for[520];
    uint64_t index, since;
    char spare[CA_SPARE];
};

struct ca_validator {
    char name[40], url[264], tag[72], secret[40];
    uint64_t timeout_ms, accepts_on_failure;
    char prefix[64];
};

struct ca_validators {
    struct ca_validator at[CA_VALIDATORS_MAX];
    uint32_t count;
    char spare[CA_SPARE];
};

enum ca_code ca_members(struct ca *ca, const char *const *wishes, size_t count, uint32_t wait_ms,
                        uint64_t since, struct ca_members *members);
enum ca_code ca_validators(struct ca *ca, struct ca_validators *validators);

/* Copies the struct members from `member` to the end. Both structs must have the same layout from
 * `member` onwards. */
#define COPY_REST(to, from, member)                                      \
    memcpy((char *)(to) + offsetof(__typeof__(*(to)), member),           \
           (const char *)(from) + offsetof(__typeof__(*(from)), member), \
           sizeof *(to) - offsetof(__typeof__(*(to)), member))

static void copy_whole(char *to, size_t capacity, const char *text)
{
    if (strlen(text) < capacity)
        span_to_string(to, capacity, SPAN_TEXT(text));
}

enum ca_code ca_members(struct ca *ca, const char *const *wishes, size_t count, uint32_t wait_ms,
                        uint64_t since, struct ca_members *members)
{
    struct ca_members_2 *full = malloc(sizeof *full);
    *members = (struct ca_members){0};
    if (full == NULL)
        return client_no_memory(ca);
    enum ca_code code = ca_members_2(ca, wishes, count, wait_ms, since, full);
    for (uint32_t i = 0; i < full->count; i++) {
        struct ca_member *to = &members->at[i];
        memcpy(to, &full->at[i], offsetof(struct ca_member, peer));
        copy_whole(to->peer, sizeof to->peer, full->at[i].peer);
        copy_whole(to->api, sizeof to->api, full->at[i].api);
        COPY_REST(to, &full->at[i], key);
    }
    COPY_REST(members, full, count);
    free(full);
    return code;
}

enum ca_code ca_validators(struct ca *ca, struct ca_validators *validators)
{
    struct ca_validators_2 *full = malloc(sizeof *full);
    *validators = (struct ca_validators){0};
    if (full == NULL)
        return client_no_memory(ca);
    enum ca_code code = ca_validators_2(ca, full);
    for (uint32_t i = 0; i < full->count; i++) {
        struct ca_validator *to = &validators->at[i];
        memcpy(to->name, full->at[i].name, sizeof to->name);
        copy_whole(to->url, sizeof to->url, full->at[i].url);
        COPY_REST(to, &full->at[i], tag);
    }
    COPY_REST(validators, full, count);
    free(full);
    return code;
}
