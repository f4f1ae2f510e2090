#include "authority/authority_group.h"

#include "client/program/print_text.h"
#include "authority/authority_rights.h"
#include "authority/authority_sign.h"
#include "common/clock.h"
#include "common/text.h"
#include "common/time_parse.h"
#include "protocol/tables/revocations.h"

#include <assert.h>
#include <unistd.h>

enum {
    DEFAULT_FOR_S = 90 * SIGNER_DAY_S,
    FOR_MIN_S = 7 * SIGNER_DAY_S,
    FOR_QUIET_S = 2 * (CERTIFICATE_WARNING_S + SIGNER_DAY_S),
    DEFAULT_PER_DAY = 2000,
    MACHINE_CHANGES_S = 1,
    MACHINE_BYTES_S = 256,
    TICKET_CHANGES_S = 10,
    TICKET_BYTES_S = 16384,
};

/* The authority's directory, open and locked for one operation. `own` is the authority that signs.
 * `also` is the second authority given with --also, and is zeroed without that flag. */
struct folder {
    const struct authority_group *group;
    struct authority own, also;
    struct authority_batch batch;
    struct signing signing;
    uint64_t now_s, new_today;
};

static bool folder_open(struct folder *folder, const struct authority_group *group)
{
    const struct authority_options *options = group->options;
    bool is_open = authority_open(&folder->own, options->dir, true) &&
                   (options->also == NULL || authority_open(&folder->also, options->also, false));
    folder->group = group;
    folder->now_s = clock_wall_ns(NULL) / 1000000000;
    folder->signing = (struct signing){.authority = &folder->own,
                                       .also = options->also != NULL ? &folder->also : NULL,
                                       .from = &folder->own,
                                       .batch = &folder->batch};
    return is_open;
}

static bool folder_save(struct folder *folder)
{
    bool is_saved =
        folder->batch.names.count == 0 || authority_batch_write(&folder->batch, &folder->own);
    (void)fflush(stdout);
    return is_saved;
}

static void folder_close(struct folder *folder)
{
    authority_batch_close(&folder->batch);
    authority_close(&folder->own);
    authority_close(&folder->also);
}

/* ---- facts ----------------------------------------------------------------------------------- */

/* Returns what the authority has recorded about a name. `newest` is the name's newest line in the
 * file `issued`. If `newest` is NULL, the result is zeroed, which means unknown. */
static struct signer_holder holder_of(const struct folder *folder, const struct issued_line *newest)
{
    SCOPED(bytes) body = {0};
    struct certificate certificate;
    const char *reason;
    if (newest == NULL)
        return (struct signer_holder){0};
    struct signer_holder holder = {
        .kind = SIGNER_KIND_OTHER, .name = newest->name, .is_revoked = newest->revoked};
    if (certificate_read_text(newest->certificate, &body, &certificate, &reason) != ERR_NONE)
        return holder;
    holder.kind = signer_rules_kind(folder->group->name, &certificate);
    memcpy(holder.key, certificate.key, KEY_SIZE);
    for (const struct issued_line *line = newest; line != NULL; line = line->older)
        holder.until_s = max_u64(holder.until_s, certificate_until(line->certificate));
    return holder;
}

static struct signer_holder find_in(const struct folder *folder, const struct issued *issued,
                                    const uint8_t key[KEY_SIZE])
{
    char text[KEY_TEXT_SIZE];
    keys_print(key, text);
    const struct issued_line *line = issued_find_key(issued, SPAN_TEXT(text));
    return holder_of(folder, line != NULL ? issued_find(issued, line->name) : NULL);
}

static bool is_revoked_in_cluster(const struct authority_group *group, const uint8_t key[KEY_SIZE])
{
    char text[KEY_TEXT_SIZE];
    keys_print(key, text);
    for (uint32_t i = 0; i < group->revoked->count; i++)
        if (string_starts_with(text, group->revoked->at[i].key))
            return true;
    return false;
}

/* Looks up a public key in both authorities, and merges their records. While one authority is
 * replacing the other, a key may have been enrolled or revoked in only one of them. */
static struct signer_holder find_holder(const struct folder *folder, const uint8_t key[KEY_SIZE])
{
    const struct issued *own = &folder->own.issued, *also = &folder->also.issued;
    struct signer_holder holder = find_in(folder, own, key), other = find_in(folder, also, key);
    if (holder.kind == SIGNER_KIND_UNKNOWN)
        holder = other;
    holder.until_s = max_u64(holder.until_s, other.until_s);
    holder.is_revoked = issued_is_revoked(own, key) || issued_is_revoked(also, key) ||
                        is_revoked_in_cluster(folder->group, key);
    return holder;
}

/* Counts the machines of the group that got their first certificate in the last 24 hours. A name
 * that the --also authority knows is not counted, because it was copied from that authority. */
static uint64_t count_new_today(const struct folder *folder)
{
    const struct issued *issued = &folder->own.issued;
    uint64_t count = 0, lifetime_s;
    for (size_t i = 0; i < issued->line_count; i++) {
        const struct issued_line *line = &issued->lines[i];
        count += line->older == NULL && parse_u64(line->lifetime, &lifetime_s) &&
                 certificate_until(line->certificate) + SIGNER_DAY_S > folder->now_s + lifetime_s &&
                 holder_of(folder, line).kind == SIGNER_KIND_MACHINE &&
                 issued_find(&folder->also.issued, line->name) == NULL;
    }
    return count;
}

/* ---- signing --------------------------------------------------------------------------------- */

/* Signs a certificate for `holder` with the group's permissions, and fills in `credentials`.
 * Signing cannot fail, because authority_group_open has checked that the largest possible
 * certificate can be signed. */
static struct certificate certify(const struct folder *folder, const struct signer_holder *holder,
                                  struct credentials *credentials)
{
    struct certificate certificate = folder->group->rights;
    certificate.name = holder->name;
    certificate.until = holder->until_s;
    memcpy(certificate.key, holder->key, KEY_SIZE);
    const char *fault = authority_sign_certificate(&folder->signing, &certificate, credentials);
    assert(fault == NULL);
    return certificate;
}

/* Returns true if the stored credentials file of `holder` is up to date. Signatures are
 * deterministic, so this signs again with the same expiry time, writes the resulting credentials to
 * `expected`, and compares them with the file. */
static bool is_up_to_date(const struct folder *folder, const struct signer_holder *holder,
                          struct bytes *expected)
{
    SCOPED(credentials) credentials = {0}, stored = {0};
    SCOPED(bytes) text = {0};
    char path[AUTHORITY_PATH_MAX], wrong[CREDENTIALS_WRONG_MAX];
    authority_path(&folder->own, holder->name, path);
    if (credentials_read(&stored, path, wrong) != ERR_NONE)
        return false;
    (void)certify(folder, holder, &credentials);
    credentials_print(&credentials, expected);
    credentials_print(&stored, &text);
    return span_equal(bytes_span(&text), bytes_span(expected));
}

static void sign(struct folder *folder, struct span name, uint64_t until_s,
                 struct group_request *request)
{
    SCOPED(credentials) credentials = {0};
    struct signer_holder holder = {.name = name, .until_s = until_s};
    memcpy(holder.key, request->content.key, KEY_SIZE);
    const struct certificate certificate = certify(folder, &holder, &credentials);
    authority_batch_add(&folder->batch, &credentials);
    issued_add(&folder->own.issued, &certificate, SPAN_TEXT(credentials.certificate),
               folder->group->for_s);
    credentials_print(&credentials, &request->reply);
}

static bool is_taken(const struct folder *folder, struct span name)
{
    return issued_find(&folder->own.issued, name) != NULL ||
           issued_find(&folder->also.issued, name) != NULL ||
           authority_batch_has(&folder->batch, name);
}

static void sign_new_name(struct folder *folder, uint64_t until_s, struct group_request *request)
{
    char name[CERTIFICATE_NAME_MAX + 1], digits[2 * SIGNER_RANDOM_SIZE + 1];
    uint8_t suffix[SIGNER_RANDOM_SIZE];
    do {
        random_fill(suffix, sizeof suffix);
        hex_encode(suffix, sizeof suffix, digits);
        snprintf(name, sizeof name, "%s.%s.%s", folder->group->options->group,
                 request->content.host, digits);
    } while (is_taken(folder, SPAN_TEXT(name)));
    sign(folder, SPAN_TEXT(name), until_s, request);
    folder->new_today++;
}

/* Returns true if the request has a certificate that this authority has signed, and reads it into
 * `shown`, which borrows from `body`. None counts while the authority is replaced, because the
 * reason may be that a thief can sign with the old one. */
static bool read_shown(const struct folder *folder, const struct group_request *request,
                       struct bytes *body, struct certificate *shown)
{
    struct authorities trusted = {.count = 1};
    struct span text = bytes_span(&request->content.certificate);
    const char *reason;
    memcpy(trusted.at[0], folder->own.keys.public_key, SIGNING_KEY_SIZE);
    return !request->is_malformed && folder->signing.also == NULL &&
           certificate_verify(text, &trusted, body, &reason) == ERR_NONE &&
           certificate_read(bytes_span(body), shown, &reason) == ERR_NONE;
}

/* If `shown` may be adopted, completes the facts as if it were on record, and returns true. */
static bool adopt(const struct folder *folder, const struct group_request *request,
                  const struct certificate *shown, struct signer_facts *facts)
{
    if (!signer_rules_adopts(facts, shown) || is_taken(folder, shown->name))
        return false;
    facts->holder.kind = SIGNER_KIND_MACHINE;
    facts->holder.name = shown->name;
    facts->holder.until_s = shown->until;
    memcpy(facts->holder.key, shown->key, KEY_SIZE);
    if (memcmp(request->writer, shown->key, REVOCATION_WRITER_SIZE) == 0)
        facts->writer = facts->holder;
    return true;
}

/* The old certificate is recorded too, so that the machine does not count toward --per-day. */
static void record_adoption(struct folder *folder, const struct certificate *shown,
                            struct group_request *request)
{
    issued_add(&folder->own.issued, shown, bytes_span(&request->content.certificate),
               folder->group->for_s);
    request->is_adopted = true;
    snprintf(request->notice, sizeof request->notice, "adopted %.*s, which was not on record",
             (int)shown->name.size, (const char *)shown->name.data);
    print_stderr("%s", request->notice);
}

static void answer(struct folder *folder, struct group_request *request)
{
    SCOPED(bytes) file = {0}, body = {0};
    struct certificate shown;
    const struct authority_group *group = folder->group;
    struct signer_facts facts = {.group = group->name,
                                 .for_s = group->for_s,
                                 .now_s = folder->now_s,
                                 .request = request->is_malformed ? NULL : &request->content,
                                 .writer = find_holder(folder, request->writer),
                                 .holder = find_holder(folder, request->content.key),
                                 .needs_check = group->options->check != NULL &&
                                                request->check != GROUP_CHECK_PASSED,
                                 .is_day_full = folder->new_today >= group->per_day};
    facts.is_up_to_date =
        facts.holder.kind == SIGNER_KIND_MACHINE && is_up_to_date(folder, &facts.holder, &file);
    bool has_shown = read_shown(folder, request, &body, &shown);
    bool is_adopted = has_shown && adopt(folder, request, &shown, &facts);
    if (has_shown && signer_rules_lost_renewal(&facts, &shown)) {
        facts.holder.until_s = shown.until;
        facts.is_up_to_date = false;
    }
    const struct signer_decision decision = signer_rules_decide(&facts);
    switch (decision.step) {
    case SIGNER_STEP_REFUSE:
        authority_group_refuse(request, decision.reason);
        break;
    case SIGNER_STEP_CHECK:
        request->check = GROUP_CHECK_WANTED;
        break;
    case SIGNER_STEP_ENROLL:
        sign_new_name(folder, decision.until_s, request);
        break;
    case SIGNER_STEP_RENEW:
        if (is_adopted)
            record_adoption(folder, &shown, request);
        sign(folder, facts.holder.name, decision.until_s, request);
        break;
    case SIGNER_STEP_REPEAT:
        bytes_append_span(&request->reply, bytes_span(&file));
        break;
    }
}

/* ---- the start ------------------------------------------------------------------------------- */

static bool read_rights(struct authority_group *group, const struct folder *folder)
{
    SCOPED(credentials) largest = {0};
    const struct authority_options *options = group->options;
    struct certificate *rights = &group->rights;
    char longest[CERTIFICATE_NAME_MAX];
    const char *fault;
    rights->role = CERTIFICATE_CLIENT;
    if (!authority_rights_set(options, false, rights))
        return false;
    if (!certificate_may_write(rights)) {
        rights->changes_s = options->has_changes_s ? options->changes_s : MACHINE_CHANGES_S;
        rights->bytes_s = options->has_bytes_s ? options->bytes_s : MACHINE_BYTES_S;
    }
    if (key_prefixes_add(&rights->write_keys, SPAN_TEXT(group->prefixes.request), &fault) &&
        key_prefixes_add(&rights->read_keys, SPAN_TEXT(group->prefixes.reply), &fault)) {
        struct certificate sample = *rights;
        sample.name = SPAN(memset(longest, 'x', sizeof longest), sizeof longest);
        sample.until = UINT32_MAX + UINT64_C(1);
        fault = authority_sign_certificate(&folder->signing, &sample, &largest);
    }
    return fault == NULL ||
           AUTHORITY_REJECT(options, "with the permissions for renewals: %s", fault);
}

static enum err sign_ticket(struct folder *folder)
{
    const struct authority_group *group = folder->group;
    const struct authority_options flags = {
        .mistake = group->options->mistake,
        .write_keys = {(const char *[]){group->prefixes.request}, 1},
        .read_keys = {(const char *[]){group->prefixes.reply}, 1},
        .limits = {(const char *[]){"consumers=1"}, 1},
        .has_changes_s = true,
        .changes_s = TICKET_CHANGES_S,
        .has_bytes_s = true,
        .bytes_s = TICKET_BYTES_S};
    struct signing signing = folder->signing;
    signing.options = &flags;
    enum err err =
        authority_sign_name(&signing, CERTIFICATE_CLIENT, SPAN_TEXT(group->ticket), NULL);
    return err != ERR_NONE || folder_save(folder) ? err : ERR_IO;
}

static enum err provide_ticket(struct folder *folder)
{
    const char *name = folder->group->ticket;
    const struct issued_line *line = issued_find(&folder->own.issued, SPAN_TEXT(name));
    char path[AUTHORITY_PATH_MAX];
    if (line == NULL)
        return sign_ticket(folder);
    if (holder_of(folder, line).kind != SIGNER_KIND_TICKET)
        return authority_reject(
            folder->group->options,
            "%s exists, but is not a client with --write-keys %s; sign it again, or "
            "choose another group",
            name, folder->group->prefixes.request);
    authority_path(&folder->own, line->name, path);
    if (line->revoked || access(path, F_OK) != 0)
        print_stderr("note: %s is %s; for a new ticket, run: changeagent authority sign %s client "
                     "%s --new-key",
                     path, line->revoked ? "revoked" : "missing", folder->own.dir, name);
    return ERR_NONE;
}

static void print_warnings(const struct folder *folder)
{
    const struct authority_group *group = folder->group;
    const struct signer_holder shared =
        holder_of(folder, issued_find(&folder->own.issued, group->name));
    authority_rights_warn(group->options);
    if (group->for_s < FOR_QUIET_S)
        print_stderr("warning: with a --for below 62d, doctor and sync warn about certificates "
                     "that are not yet due for renewal");
    if (!shared.is_revoked && shared.until_s > folder->now_s)
        print_stderr("warning: the certificate %s may report in the name of every machine of the "
                     "group; revoke it when no machine uses it any more",
                     group->options->group);
}

static void note_expiry(struct authority_group *group, const struct folder *folder,
                        const char *name)
{
    const struct issued_line *line = issued_find(&folder->own.issued, SPAN_TEXT(name));
    char end[ISSUED_END_SIZE];
    if (line == NULL || line->revoked)
        return;
    uint64_t until_s = certificate_until(line->certificate);
    issued_print_end(until_s, end);
    if (until_s <= folder->now_s + CERTIFICATE_WARNING_S)
        snprintf(group->warning, sizeof group->warning,
                 "%s.cred expires at %s; renew it with `changeagent authority sign`, and replace "
                 "its copies",
                 name, end);
}

/* ---- the public functions -------------------------------------------------------------------- */

enum err authority_group_open(struct authority_group *group,
                              const struct authority_options *options)
{
    SCOPED(folder) folder = {0};
    *group = (struct authority_group){.options = options,
                                      .name = SPAN_TEXT(options->group),
                                      .prefixes = enroll_keys_of(SPAN_TEXT(options->group), NULL),
                                      .for_s = DEFAULT_FOR_S};
    group->per_day = options->per_day > 0 ? options->per_day : DEFAULT_PER_DAY;
    snprintf(group->ticket, sizeof group->ticket, "%s" ENROLL_TICKET_SUFFIX, options->group);
    if (!enroll_label_is_valid(group->name))
        return authority_reject(options, "the group must have " ENROLL_LABEL_RULE);
    if (options->for_time != NULL &&
        (!duration_parse(options->for_time, &group->for_s) || group->for_s < FOR_MIN_S ||
         group->for_s > AUTHORITY_FOR_MAX_S))
        return authority_reject(options, "--for takes 7d to 3650d, not '%s'", options->for_time);
    if (!folder_open(&folder, group))
        return ERR_IO;
    if (!read_rights(group, &folder))
        return ERR_CONFIG;
    print_warnings(&folder);
    return provide_ticket(&folder);
}

bool authority_group_answer(const struct authority_group *group, struct group_request *requests,
                            size_t count, uint64_t log_time_s)
{
    SCOPED(folder) folder = {0};
    if (!folder_open(&folder, group))
        return false;
    /* Limit the current time to the newest request's timestamp plus its TTL. If the local clock
     * were ahead, the certificates would expire too late, and a renewal could not correct that,
     * because it never shortens a certificate. */
    folder.now_s = min_u64(folder.now_s, log_time_s + ENROLL_TTL_S);
    folder.new_today = count_new_today(&folder);
    for (struct group_request *request = requests; request < requests + count; request++)
        if (request->reply.size == 0 &&
            authority_batch_find_key(&folder.batch, request->content.key).size == 0)
            answer(&folder, request);
    return folder_save(&folder);
}

void authority_group_refuse(struct group_request *request, const char *reason)
{
    snprintf(request->notice, sizeof request->notice, "refused %s: %s",
             request->is_malformed ? "a request" : request->content.host, reason);
    print_stderr("%s", request->notice);
    bytes_append_span(&request->reply, SPAN_TEXT(ENROLL_REFUSAL));
    bytes_append_span(&request->reply, SPAN_TEXT(reason));
}

bool authority_group_maintain(struct authority_group *group, uint64_t log_time_s)
{
    SCOPED(folder) folder = {0};
    struct issued *issued = &folder.own.issued;
    if (!folder_open(&folder, group))
        return false;
    group->warning[0] = '\0';
    issued_revoke_all(issued, group->revoked);
    note_expiry(group, &folder, group->ticket);
    note_expiry(group, &folder, "operator");
    for (uint32_t i = 0; i < issued->names.count; i++) {
        struct span name = string_table_text(&issued->names, i);
        const struct signer_holder holder = holder_of(&folder, issued_find(issued, name));
        if (signer_rules_forgets(&holder, min_u64(folder.now_s, log_time_s)))
            authority_forget(&folder.own, name);
    }
    return !issued->has_marks || issued_save(issued, folder.own.dir);
}
