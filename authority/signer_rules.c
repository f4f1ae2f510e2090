#include "authority/signer_rules.h"

#include "common/text.h"
#include "protocol/tables/revocations.h"

enum { FORGET_AFTER_S = 90 * SIGNER_DAY_S, RANDOM_DIGITS = 2 * SIGNER_RANDOM_SIZE };

/* Returns the HOST of GROUP.HOST.RANDOM, or an empty span for any other name. */
static struct span host_of(struct span name)
{
    uint8_t suffix[SIGNER_RANDOM_SIZE];
    (void)span_take_until(&name, '.');
    struct span host = span_take_until(&name, '.');
    return hex_decode_lowercase(name, suffix, sizeof suffix) ? host : SPAN("", 0);
}

/* Returns why the client that wrote the request may not ask for this certificate, or NULL if it
 * may. Only the identity of that client can be trusted, not the content of the request, because the
 * client has proved to the node that it has its secret key. */
static const char *check_writer(const struct signer_facts *facts)
{
    const struct signer_holder *writer = &facts->writer;
    bool is_holder =
        writer->kind == SIGNER_KIND_MACHINE && span_equal(writer->name, facts->holder.name);
    if (writer->kind == SIGNER_KIND_UNKNOWN)
        return "it was written neither with a ticket nor with a key that is on record; if the "
               "authority was restored, copy the ticket into its directory";
    if (writer->kind != SIGNER_KIND_TICKET && !is_holder)
        return "the request was written neither with a ticket of the group nor with its own key";
    return writer->is_revoked ? "the key that wrote the request was revoked" : NULL;
}

static const char *check_known_key(const struct signer_facts *facts)
{
    const struct signer_holder *holder = &facts->holder;
    if (holder->kind != SIGNER_KIND_MACHINE ||
        memcmp(holder->key, facts->request->key, KEY_SIZE) != 0 ||
        !span_is(host_of(holder->name), facts->request->host))
        return "this key belongs to another name; if it came with the image, or if the machine "
               "was renamed, delete the key file";
    return NULL;
}

static const char *check_new_key(const struct signer_facts *facts)
{
    size_t name_size = facts->group.size + 1 + strlen(facts->request->host) + 1 + RANDOM_DIGITS;
    if (span_is_zero(SPAN(facts->request->key, REVOCATION_WRITER_SIZE)))
        return "this key could not be revoked, because it begins with 16 zero bytes";
    if (name_size > CERTIFICATE_NAME_MAX)
        return "the name would have more than 100 characters; shorten the host name or the group";
    if (facts->is_day_full)
        return "the group has reached its limit of new machines for one day; raise --per-day of "
               "the signer";
    return NULL;
}

static const char *find_refusal(const struct signer_facts *facts)
{
    if (facts->request == NULL)
        return "the request is malformed or too large";
    if (facts->holder.is_revoked)
        return "the key of this machine was revoked";
    const char *reason = check_writer(facts);
    if (reason != NULL)
        return reason;
    return facts->holder.kind == SIGNER_KIND_UNKNOWN ? check_new_key(facts)
                                                     : check_known_key(facts);
}

static enum signer_step choose_step(const struct signer_facts *facts)
{
    if (facts->writer.kind == SIGNER_KIND_TICKET && facts->needs_check)
        return SIGNER_STEP_CHECK;
    if (facts->holder.kind == SIGNER_KIND_UNKNOWN)
        return SIGNER_STEP_ENROLL;
    bool is_half_over = facts->holder.until_s <= facts->now_s + facts->for_s / 2;
    return is_half_over || !facts->is_up_to_date ? SIGNER_STEP_RENEW : SIGNER_STEP_REPEAT;
}

enum signer_kind signer_rules_kind(struct span group, const struct certificate *certificate)
{
    struct span name = certificate->name;
    if (certificate->role != CERTIFICATE_CLIENT || !span_equal(enroll_group_of(certificate), group))
        return SIGNER_KIND_OTHER;
    if (span_is(SPAN(name.data + group.size, name.size - group.size), ENROLL_TICKET_SUFFIX))
        return SIGNER_KIND_TICKET;
    return host_of(name).size > 0 ? SIGNER_KIND_MACHINE : SIGNER_KIND_OTHER;
}

bool signer_rules_adopts(const struct signer_facts *facts, const struct certificate *shown)
{
    return facts->holder.kind == SIGNER_KIND_UNKNOWN && shown->until > facts->now_s &&
           signer_rules_kind(facts->group, shown) == SIGNER_KIND_MACHINE &&
           memcmp(shown->key, facts->request->key, KEY_SIZE) == 0;
}

bool signer_rules_lost_renewal(const struct signer_facts *facts, const struct certificate *shown)
{
    return shown->until > facts->holder.until_s && span_equal(shown->name, facts->holder.name) &&
           memcmp(shown->key, facts->holder.key, KEY_SIZE) == 0;
}

/* A renewed certificate always expires later than the previous certificate, even if --for has been
 * reduced, because clients and nodes prefer the certificate that expires last. */
struct signer_decision signer_rules_decide(const struct signer_facts *facts)
{
    const char *reason = find_refusal(facts);
    if (reason != NULL)
        return (struct signer_decision){.step = SIGNER_STEP_REFUSE, .reason = reason};
    return (struct signer_decision){
        .step = choose_step(facts),
        .until_s = max_u64(facts->now_s + facts->for_s, facts->holder.until_s + 1)};
}

/* The records of a revoked machine are never removed. Without them, its key would look new, and the
 * machine would enroll again if it were still running. */
bool signer_rules_forgets(const struct signer_holder *holder, uint64_t now_s)
{
    return holder->kind == SIGNER_KIND_MACHINE && !holder->is_revoked &&
           holder->until_s + FORGET_AFTER_S <= now_s;
}
