/* authority.c - the verb authority: signs the credentials of servers, clients and operators. */
#include "cmd/changeagent/admin/authority_folder.h"
#include "cmd/changeagent/admin/credentials_text.h"
#include "cmd/changeagent/print.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/verbs.h"
#include "client/operate.h"
#include "common/clock.h"
#include "common/file.h"
#include "common/text.h"
#include "common/time_parse.h"
#include "common/utf8.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { DAY_S = 86400, FOR_MIN_S = 3600, FOR_MAX_S = 3650 * DAY_S, FOR_CLIENT_S = 365 * DAY_S };
enum { SAME_END_S = 60, NAMES_BYTES_MAX = 64 << 20 };

/* Credentials that were signed, and are written once `issued` has their certificates. */
struct batch {
    struct credentials **at;
    size_t count, moved_count; /* moved: the file with the secret key has left the folder */
    size_t shortened_count;    /* without a secret, and expiring before the former certificate */
    size_t extended_count;     /* with a name that earlier releases reject */
    size_t widened_count;      /* without a secret, and trusting more than the former file */
    size_t narrowed_count;     /* no longer trusting an authority or a cluster key */
};

/* What is signed, and with what. */
struct signing {
    const struct args *args;
    struct authority *authority;
    const struct authority *also; /* trusted beside it; NULL: none */
    const struct authority *from; /* whose keys and rights are taken over; often `authority` */
    uint64_t for_s;               /* 0: as usual for the role, or with `is_all` as before */
    bool is_all;                  /* every name is signed again */
    struct batch *batch;
};

static int refuse_name(const struct args *args, const char *why, struct span name)
{
    return args_usage(args, "%.*s: %s", (int)name.size, (const char *)name.data, why);
}

static uint64_t now_s(void)
{
    return clock_wall_ns(NULL) / 1000000000;
}

/* ---- rights ---------------------------------------------------------------------------------- */

/* A flag that is given replaces the terms. An empty value adds none. */
static bool set_terms(const struct args *args, const struct args_list *list, struct terms *terms)
{
    const char *reason;
    if (list->count > 0)
        *terms = (struct terms){0};
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->at[i][0] == '\0' || terms_add(terms, SPAN_TEXT(list->at[i]), &reason))
            continue;
        return ARGS_REJECT(args, "'%s': %s; * alone stands for everything", list->at[i], reason);
    }
    return true;
}

static bool set_prefixes(const struct args *args, const struct args_list *list,
                         struct key_prefixes *prefixes)
{
    const char *reason;
    if (list->count > 0)
        *prefixes = (struct key_prefixes){0};
    for (uint32_t i = 0; i < list->count; i++) {
        if (key_prefixes_add(prefixes, SPAN_TEXT(list->at[i]), &reason))
            continue;
        return ARGS_REJECT(args, "'%s': %s", list->at[i], reason);
    }
    return true;
}

static bool has_key_flags(const struct args *args)
{
    return args->read_keys.count + args->write_keys.count > 0;
}

static void warn_about_prefixes(const struct args_list *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (strchr(list->at[i], ',') != NULL)
            print_stderr("warning: '%s' is one prefix with a comma; repeat the flag for several",
                         list->at[i]);
        else if (key_prefix_is_open_ended(SPAN_TEXT(list->at[i])))
            print_stderr("warning: the prefix '%s' does not end in /, so it also covers keys such "
                         "as '%s-other'",
                         list->at[i], list->at[i]);
}

static bool set_limits(const struct args *args, struct client_limits *limits)
{
    const char *reason;
    for (uint32_t i = 0; i < args->limits.count; i++) {
        if (client_limits_parse(limits, SPAN_TEXT(args->limits.at[i]), &reason))
            continue;
        return ARGS_REJECT(args, "--limit '%s': %s", args->limits.at[i], reason);
    }
    return true;
}

static void warn_of_loss(struct span name, const char *flag, struct span lost)
{
    print_stderr("warning: %.*s loses %s '%.*s'; to keep it, sign again with all values of %s",
                 (int)name.size, (const char *)name.data, flag, (int)lost.size,
                 (const char *)lost.data, flag);
}

static void warn_of_lost_terms(struct span name, const char *flag, const struct terms *former,
                               const struct terms *terms)
{
    if (former->all && !terms->all)
        warn_of_loss(name, flag, SPAN_TEXT("*"));
    for (uint32_t i = 0; i < former->list.count; i++)
        if (!terms_cover(terms, former->list.at[i]))
            warn_of_loss(name, flag, former->list.at[i]);
}

static void warn_of_lost_prefixes(struct span name, const char *flag,
                                  const struct key_prefixes *former,
                                  const struct key_prefixes *prefixes)
{
    for (uint32_t i = 0; i < former->list.count; i++)
        if (!key_prefixes_cover(prefixes, former->list.at[i]))
            warn_of_loss(name, flag, former->list.at[i]);
}

/* A flag is easily taken for an addition. */
static void warn_of_lost_rights(const struct certificate *former, const struct certificate *next)
{
    warn_of_lost_terms(next->name, "--read", &former->read, &next->read);
    warn_of_lost_terms(next->name, "--write", &former->write, &next->write);
    warn_of_lost_prefixes(next->name, "--read-keys", &former->read_keys, &next->read_keys);
    warn_of_lost_prefixes(next->name, "--write-keys", &former->write_keys, &next->write_keys);
}

/* What no flag names stays as it was. A revoked name is signed again to take permissions away, so
 * it keeps its terms only if none are given. */
static bool set_rights(const struct args *args, bool revoked, struct certificate *certificate)
{
    if (revoked && (args->read_terms.count + args->write_terms.count > 0 || has_key_flags(args))) {
        certificate->read = certificate->write = (struct terms){0};
        certificate->read_keys = certificate->write_keys = (struct key_prefixes){0};
    }
    const struct certificate former = *certificate;
    if (!set_terms(args, &args->read_terms, &certificate->read) ||
        !set_terms(args, &args->write_terms, &certificate->write) ||
        !set_prefixes(args, &args->read_keys, &certificate->read_keys) ||
        !set_prefixes(args, &args->write_keys, &certificate->write_keys) ||
        !set_limits(args, &certificate->limits))
        return false;
    certificate->changes_s = args->has_changes_s ? args->changes_s : certificate->changes_s;
    certificate->bytes_s = args->has_bytes_s ? args->bytes_s : certificate->bytes_s;
    bool has_any = certificate_may_read(certificate) || certificate_may_write(certificate);
    if (!has_any)
        args_usage(args, "a client needs permissions; give --read TAG and --write TAG, or "
                         "--read-keys PREFIX and --write-keys PREFIX");
    else
        warn_of_lost_rights(&former, certificate);
    return has_any;
}

/* ---- keys ------------------------------------------------------------------------------------ */

/* False: the file exists but is damaged, which was reported. */
static bool read_old(const struct signing *signing, struct span name, struct credentials *old,
                     bool *exists)
{
    char path[AUTHORITY_PATH_MAX], wrong[CREDENTIALS_WRONG_MAX];
    authority_path(signing->from, name, path);
    enum err err = credentials_read(old, path, wrong);
    *exists = err == ERR_NONE;
    if (err != ERR_NONE && err != ERR_NOT_FOUND)
        print_stderr("%s", wrong);
    return err == ERR_NONE || err == ERR_NOT_FOUND;
}

static bool is_revoked(const struct authority *authority, const uint8_t key[KEY_SIZE])
{
    char text[KEY_TEXT_SIZE];
    keys_print(key, text);
    return authority_find_key(authority, SPAN_TEXT(text), true) != NULL;
}

static bool set_given_key(const struct signing *signing, struct span name, struct span key,
                          struct credentials *to)
{
    const char *fault = keys_parse(key, to->public_key) != ERR_NONE
                            ? "--public-key takes 40 characters, as changeagentd --show-key and "
                              "changeagent key show print them, and so does a key in --file"
                        : is_revoked(signing->authority, to->public_key)
                            ? "this key was revoked; create a new one with changeagent key new"
                            : NULL;
    if (fault != NULL)
        refuse_name(signing->args, fault, name);
    return fault == NULL;
}

/* A name keeps its key, unless that was revoked or another one is asked for. */
static bool set_keys(const struct signing *signing, struct span name, const struct issued *former,
                     struct credentials *to)
{
    SCOPED(credentials) old = {0};
    bool exists;
    if (!read_old(signing, name, &old, &exists))
        return false;
    bool is_moved =
        !exists && former != NULL && keys_parse(former->key, old.public_key) == ERR_NONE;
    if ((!exists && !is_moved) || (former != NULL && former->revoked) || signing->args->new_key ||
        is_revoked(signing->from, old.public_key)) {
        curve_keys_new(to->public_key, to->secret_key);
        to->has_secret = true;
        return true;
    }
    memcpy(to->public_key, old.public_key, KEY_SIZE);
    memcpy(to->secret_key, old.secret_key, KEY_SIZE);
    to->has_secret = old.has_secret;
    signing->batch->moved_count += is_moved;
    return true;
}

/* ---- credentials ----------------------------------------------------------------------------- */

static void trust(const struct authority *authority, struct credentials *to)
{
    memcpy(to->server_keys[to->server_key_count++], authority->cluster_public, KEY_SIZE);
    memcpy(to->authorities[to->authority_count++], authority->keys.public_key, SIGNING_KEY_SIZE);
}

static void complete(const struct signing *signing, const struct certificate *certificate,
                     struct span text, struct credentials *to)
{
    bool is_server = certificate->role == CERTIFICATE_SERVER;
    snprintf(to->role, sizeof to->role, "%s", certificate_role_name(certificate->role));
    memcpy(to->name, certificate->name.data, certificate->name.size);
    memcpy(to->certificate, text.data, text.size);
    trust(signing->authority, to);
    if (signing->also != NULL)
        trust(signing->also, to);
    to->has_cluster_secret = is_server;
    memcpy(to->cluster_secret, signing->authority->cluster_secret, is_server ? KEY_SIZE : 0);
}

static bool trusts_more(const struct credentials *last, const struct credentials *next)
{
    return credentials_add_authority(last, next) || credentials_add_server_key(last, next);
}

/* Reads the file that this authority wrote last for the same name and key. */
static bool read_former(const struct authority *authority, const struct credentials *next,
                        struct credentials *former)
{
    char path[AUTHORITY_PATH_MAX], wrong[CREDENTIALS_WRONG_MAX];
    authority_path(authority, SPAN_TEXT(next->name), path);
    return credentials_read(former, path, wrong) == ERR_NONE &&
           memcmp(former->public_key, next->public_key, KEY_SIZE) == 0;
}

/* While an authority is replaced, the client has the file of either directory. */
static void compare_trust(const struct signing *signing, const struct credentials *next)
{
    SCOPED(credentials) own = {0}, other = {0};
    if (!credentials_are_public(next) || strcmp(next->role, "server") == 0 ||
        !read_former(signing->authority, next, &own))
        return;
    bool is_known = signing->also != NULL && read_former(signing->also, next, &other) &&
                    !trusts_more(&other, next);
    signing->batch->widened_count += !is_known && trusts_more(&own, next);
    signing->batch->narrowed_count += trusts_more(next, &own);
}

static struct credentials *batch_add(struct batch *batch)
{
    batch->at = bytes_resize(batch->at, batch->count + 1, sizeof(struct credentials *));
    return batch->at[batch->count++] = bytes_zeroed(1, sizeof(struct credentials));
}

static bool batch_has(const struct batch *batch, struct span name)
{
    for (size_t i = 0; i < batch->count; i++)
        if (span_is(name, batch->at[i]->name))
            return true;
    return false;
}

static void batch_close(struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        credentials_close(batch->at[i]);
        bytes_free(batch->at[i]);
    }
    bytes_free(batch->at);
}

static void warn_about_batch(const struct batch *batch)
{
    if (batch->extended_count > 0)
        print_stderr("note: %zu of these names have a dot or more than 32 characters. Nodes and "
                     "programs of earlier releases reject such a name, and so does a cluster below "
                     "cluster.feature_level 9",
                     batch->extended_count);
    if (batch->widened_count > 0)
        print_stderr("warning: %zu of these files name another authority or cluster key, so "
                     "machines will reject them if they are only published. Install each on its "
                     "machine as KEYFILE.cred first",
                     batch->widened_count);
    if (batch->narrowed_count > 0)
        print_stderr("warning: %zu of these files drop an authority or a cluster key. Publish them "
                     "only when no server uses that any more, or they lock their machines out",
                     batch->narrowed_count);
}

/* `issued` comes first: no certificate may exist that cannot be revoked. */
static int write_batch(const struct signing *signing)
{
    const struct batch *batch = signing->batch;
    char path[AUTHORITY_PATH_MAX];
    if (!authority_save(signing->authority))
        return EXIT_SYSTEM;
    for (size_t i = 0; i < batch->count; i++) {
        if (!authority_write(signing->authority, batch->at[i]))
            return EXIT_SYSTEM;
        authority_path(signing->authority, SPAN_TEXT(batch->at[i]->name), path);
        printf("%s\n", path);
    }
    if (batch->moved_count > 0)
        print_stderr("note: %zu of these names had no file in the directory. They keep their keys, "
                     "so their new files have no secret key. Do not overwrite a client's old file; "
                     "pass it as --key-file. For a file with a new key, sign with --new-key",
                     batch->moved_count);
    if (batch->shortened_count > 0)
        print_stderr("warning: %zu of these certificates expire before those that they replace, "
                     "so clients will not accept them as renewals. Give a longer --for, or install "
                     "each file as KEYFILE.cred and restart its client",
                     batch->shortened_count);
    warn_about_batch(batch);
    return EXIT_OK;
}

/* `until` is the end of the former certificate, or 0. */
static uint64_t lifetime_of(const struct signing *signing, enum certificate_role role,
                            const struct issued *former, uint64_t until)
{
    if (signing->for_s > 0)
        return signing->for_s;
    uint64_t before = signing->is_all ? authority_lifetime_s(signing->from, former, until) : 0;
    if (before > 0)
        return before < FOR_MAX_S ? before : FOR_MAX_S;
    if (signing->is_all && until > now_s())
        return until - now_s();
    return role == CERTIFICATE_SERVER ? FOR_MAX_S : FOR_CLIENT_S;
}

/* Servers order the certificates of a key by their end, so two that are signed in the same second
 * must differ in it. An expired client or operator is renewed only by name. */
static void set_end(const struct signing *signing, uint64_t lifetime_s,
                    struct certificate *certificate)
{
    uint64_t former = certificate->until, end = now_s() + lifetime_s;
    if (signing->is_all && certificate->role != CERTIFICATE_SERVER && former <= now_s())
        print_stderr("%.*s: its certificate has expired and stays expired; sign it by name to "
                     "renew it",
                     (int)certificate->name.size, (const char *)certificate->name.data);
    else
        certificate->until = former >= end && former < end + SAME_END_S ? former + 1 : end;
}

/* `former` has the rights that the name had; NULL: it is new. `key` is NULL unless the key was made
 * elsewhere. */
static int sign(const struct signing *signing, enum certificate_role role, struct span name,
                const struct span *key, const struct issued *former)
{
    SCOPED(bytes) old_body = {0}, text = {0};
    struct credentials *credentials = batch_add(signing->batch);
    struct certificate certificate = {0};
    const char *reason;
    if (former != NULL && !span_is(former->role, certificate_role_name(role)))
        return refuse_name(signing->args,
                           "this name is already in use with another role; choose another name",
                           name);
    if (!certificate_name_is_valid(name, role))
        return refuse_name(signing->args, certificate_name_rule, name);
    if (former != NULL &&
        certificate_read_text(former->certificate, &old_body, &certificate, &reason) != ERR_NONE)
        certificate = (struct certificate){0};
    certificate.role = role;
    certificate.name = name;
    uint64_t lifetime_s = lifetime_of(signing, role, former, certificate.until);
    bool revoked = former != NULL && former->revoked;
    uint64_t former_until = certificate.until;
    set_end(signing, lifetime_s, &certificate);
    if (role == CERTIFICATE_CLIENT && !set_rights(signing->args, revoked, &certificate))
        return EXIT_USAGE;
    if (key != NULL ? !set_given_key(signing, name, *key, credentials)
                    : !set_keys(signing, name, former, credentials))
        return EXIT_USAGE;
    signing->batch->shortened_count +=
        role != CERTIFICATE_SERVER && !credentials->has_secret &&
        certificate.until < former_until &&
        memcmp(certificate.key, credentials->public_key, KEY_SIZE) == 0;
    memcpy(certificate.key, credentials->public_key, KEY_SIZE);
    if (certificate_sign(&certificate, &signing->authority->keys, &text, &reason) != ERR_NONE)
        return refuse_name(signing->args, reason, name);
    complete(signing, &certificate, bytes_span(&text), credentials);
    compare_trust(signing, credentials);
    signing->batch->extended_count += former == NULL && certificate_name_is_extended(name, role);
    authority_add(signing->authority, &certificate, bytes_span(&text), lifetime_s);
    return EXIT_OK;
}

/* Every name that `from` knows and has not revoked. */
static int sign_all(const struct signing *signing)
{
    const struct authority *from = signing->from;
    enum certificate_role role;
    int code = EXIT_OK;
    for (size_t i = 0; i < from->line_count && code == EXIT_OK; i++) {
        const struct issued *line = &from->lines[i];
        if (!line->revoked && authority_is_newest(from, line) &&
            certificate_role_parse(line->role, &role))
            code = sign(signing, role, line->name, NULL, line);
    }
    return code;
}

static int sign_name(const struct signing *signing, enum certificate_role role, struct span name,
                     const struct span *key)
{
    struct issued former;
    bool is_known = authority_find(signing->authority, name, &former);
    return sign(signing, role, name, key, is_known ? &former : NULL);
}

/* ---- a file of names ------------------------------------------------------------------------- */

static struct span take_word(struct span *rest)
{
    size_t start = 0;
    while (start < rest->size && rest->data[start] <= ' ')
        start++;
    size_t end = start;
    while (end < rest->size && rest->data[end] > ' ')
        end++;
    struct span word = SPAN(rest->data + start, end - start);
    *rest = SPAN(rest->data + end, rest->size - end);
    return word;
}

/* Returns another name that has this key, or an empty span. */
static struct span find_other_holder(const struct signing *signing, struct span name,
                                     struct span text)
{
    const struct issued *line = authority_find_key(signing->authority, text, false);
    uint8_t key[KEY_SIZE];
    if (line != NULL)
        return line->revoked || span_equal(line->name, name) ? SPAN("", 0) : line->name;
    if (keys_parse(text, key) != ERR_NONE)
        return SPAN("", 0);
    for (size_t i = 0; i < signing->batch->count; i++)
        if (memcmp(signing->batch->at[i]->public_key, key, KEY_SIZE) == 0)
            return SPAN_TEXT(signing->batch->at[i]->name);
    return SPAN("", 0);
}

/* Machines choose their own lines. One that is named like an existing client would get its
 * permissions, and the clones of an image could be revoked only together. */
static bool check_line(const struct signing *signing, enum certificate_role role, struct span name,
                       struct span key)
{
    struct issued former;
    struct span other = find_other_holder(signing, name, key);
    if (other.size > 0)
        return ARGS_REJECT(
            signing->args, "%.*s: this is the key of %.*s; run changeagent key new on each machine",
            (int)name.size, (const char *)name.data, (int)other.size, (const char *)other.data);
    if (signing->args->new_key || !authority_find(signing->authority, name, &former) ||
        former.revoked || span_equal(former.key, key) ||
        !span_is(former.role, certificate_role_name(role)))
        return true;
    return ARGS_REJECT(signing->args,
                       "%.*s: this name already has another key; choose another name, revoke it "
                       "first, or give --new-key to pass its permissions to the new key",
                       (int)name.size, (const char *)name.data);
}

/* A name alone is an error: it is what a script leaves when it fails to fetch the key. */
static int sign_line(const struct signing *signing, enum certificate_role role, struct span line)
{
    struct span name = take_word(&line), key = take_word(&line);
    if (name.size == 0 || name.data[0] == '#')
        return EXIT_OK;
    if (key.size == 0 || take_word(&line).size > 0)
        return refuse_name(signing->args, "each line of --file must be NAME PUBLICKEY", name);
    if (batch_has(signing->batch, name))
        return refuse_name(signing->args, "this name appears twice; remove one of them", name);
    return check_line(signing, role, name, key) ? sign_name(signing, role, name, &key) : EXIT_USAGE;
}

/* A machine that calls itself `edge` could report for every `edge.HOST`. */
static void warn_about_owners(const struct signing *signing)
{
    const struct batch *batch = signing->batch;
    for (size_t i = 0; i < batch->count; i++) {
        struct span name = SPAN_TEXT(batch->at[i]->name), owner = name;
        for (owner.size = 1; owner.size < name.size; owner.size++) {
            if (name.data[owner.size] != '.' || !batch_has(batch, owner))
                continue;
            print_stderr(
                "warning: %.*s may report in the name of %s, because that begins with its own",
                (int)owner.size, batch->at[i]->name, batch->at[i]->name);
            return;
        }
    }
}

static int sign_lines(const struct signing *signing, enum certificate_role role, struct span lines)
{
    int code = EXIT_OK;
    while (code == EXIT_OK && lines.size > 0)
        code = sign_line(signing, role, span_take_line(&lines));
    if (code == EXIT_OK && signing->batch->count == 0)
        return args_usage(signing->args, "%s contains no names", signing->args->file);
    if (code == EXIT_OK && role == CERTIFICATE_CLIENT)
        warn_about_owners(signing);
    return code;
}

static bool read_names(const struct args *args, struct bytes *lines)
{
    const char *reason, *path = strcmp(args->file, "-") == 0 ? "/dev/stdin" : args->file;
    if (file_read(path, NAMES_BYTES_MAX, 0, lines, &reason) != ERR_NONE)
        return ARGS_REJECT(args, "%s: %s", args->file, reason);
    return memchr(lines->data, 0, lines->size) == NULL ||
           ARGS_REJECT(args, "%s: it is UTF-16 or has a zero byte; save it as UTF-8", args->file);
}

/* ---- verbs ----------------------------------------------------------------------------------- */

static int run_new(const struct args *args)
{
    struct authority authority = {0}, from = {0};
    SCOPED(batch) batch = {0};
    struct signing signing = {.args = args,
                              .batch = &batch,
                              .authority = &authority,
                              .from = args->from_dir != NULL ? &from : &authority,
                              .is_all = args->from_dir != NULL};
    int code = EXIT_SYSTEM;
    if ((args->from_dir == NULL || authority_open(&from, args->from_dir, false)) &&
        authority_make(&authority, args->words[1], args->cluster_key))
        code = args->from_dir != NULL
                   ? sign_all(&signing)
                   : sign(&signing, CERTIFICATE_OPERATOR, SPAN_TEXT("operator"), NULL, NULL);
    if (code == EXIT_OK)
        code = write_batch(&signing);
    authority_close(&authority);
    authority_close(&from);
    return code;
}

static int sign_names(const struct signing *signing, struct span lines)
{
    const struct args *args = signing->args;
    enum certificate_role role;
    int code = EXIT_OK;
    if (args->word_count < (args->file != NULL ? 3 : 4) ||
        !certificate_role_parse(SPAN_TEXT(args->words[2]), &role))
        return args_usage(args, "the role or name is missing; write DIR server n1 n2 n3, DIR "
                                "client NAME, or DIR --all");
    if (args->public_key != NULL && (args->word_count > 4 || args->file != NULL))
        return args_usage(args, "--public-key can only be used with a single name");
    if (args->limits.count > 0 && role != CERTIFICATE_CLIENT)
        return args_usage(args, "--limit is for clients; servers and operators have no limits");
    if (has_key_flags(args) && role != CERTIFICATE_CLIENT)
        return args_usage(args, "--read-keys and --write-keys can only be used for clients");
    if (role != CERTIFICATE_CLIENT && (args->read_terms.count + args->write_terms.count > 0 ||
                                       args->has_changes_s || args->has_bytes_s))
        print_stderr("warning: --read, --write and rates apply only to clients; they do not "
                     "restrict this role");
    struct span key = SPAN_TEXT(args->public_key != NULL ? args->public_key : "");
    for (uint32_t i = 3; i < args->word_count && code == EXIT_OK; i++)
        code = sign_name(signing, role, SPAN_TEXT(args->words[i]),
                         args->public_key != NULL ? &key : NULL);
    return code == EXIT_OK && args->file != NULL ? sign_lines(signing, role, lines) : code;
}

static int run_sign(const struct args *args)
{
    struct authority authority = {0}, also = {0};
    SCOPED(batch) batch = {0};
    SCOPED(bytes) lines = {0};
    struct signing signing = {.args = args,
                              .batch = &batch,
                              .authority = &authority,
                              .from = &authority,
                              .is_all = args->all};
    int code = EXIT_SYSTEM;
    if (args->for_time != NULL && (!duration_parse(args->for_time, &signing.for_s) ||
                                   signing.for_s < FOR_MIN_S || signing.for_s > FOR_MAX_S))
        return args_usage(args, "--for takes 1h to 3650d, not '%s'", args->for_time);
    if (args->all && (args->word_count > 2 || args->public_key != NULL || args->file != NULL))
        return args_usage(
            args, "--all renews every name, so it cannot be used with a role, a name or a key");
    if (args->file != NULL && !read_names(args, &lines))
        return EXIT_USAGE;
    if (authority_open(&authority, args->words[1], true) &&
        (args->also == NULL || authority_open(&also, args->also, false))) {
        signing.also = args->also != NULL ? &also : NULL;
        code = args->all ? sign_all(&signing)
                         : sign_names(&signing, utf8_without_bom(bytes_span(&lines)));
    }
    if (code == EXIT_OK)
        code = write_batch(&signing);
    if (code == EXIT_OK) {
        warn_about_prefixes(&args->read_keys);
        warn_about_prefixes(&args->write_keys);
    }
    authority_close(&authority);
    authority_close(&also);
    return code;
}

static int run_list(const struct args *args)
{
    struct authority authority = {0};
    bool is_open = authority_open(&authority, args->words[1], false);
    if (is_open)
        credentials_text_list(&authority, now_s(), args->output);
    authority_close(&authority);
    return is_open ? EXIT_OK : EXIT_SYSTEM;
}

/* ---- revoking -------------------------------------------------------------------------------- */

/* A line whose certificate cannot be read is skipped, and not counted. */
static int send_revocation(struct ca *ca, const struct issued *line, uint32_t *count)
{
    SCOPED(bytes) body = {0};
    struct certificate certificate;
    char key[KEY_TEXT_SIZE];
    const char *reason;
    if (certificate_read_text(line->certificate, &body, &certificate, &reason) != ERR_NONE)
        return EXIT_OK;
    keys_print(certificate.key, key);
    if (ca_revoke(ca, key, certificate.until, NULL) != CA_OK)
        return args_fail(ca_last_error(ca));
    ++*count;
    return EXIT_OK;
}

/* Nothing says when the certificate of an unrecorded key expires, so the longest period applies. */
static void add_if_lost(struct authority *authority, struct span name, struct span text)
{
    uint8_t key[KEY_SIZE];
    if (keys_parse(text, key) != ERR_NONE || authority_find_key(authority, text, false) != NULL)
        return;
    print_stderr("warning: %s/issued has no certificate for this key; revoking it for 3650 days. "
                 "If the key is mistyped, the one that you meant stays valid",
                 authority->dir);
    authority_add_lost(authority, name, key, now_s() + FOR_MAX_S + SAME_END_S);
}

/* Each certificate that the name got: an older one with another key may still be valid. */
static int revoke_name(struct ca *ca, const struct args *args, struct authority *authority,
                       struct span name)
{
    struct span only = args->public_key != NULL ? SPAN_TEXT(args->public_key) : (struct span){0};
    add_if_lost(authority, name, only);
    struct span rest = bytes_span(&authority->issued);
    struct issued line;
    uint32_t count = 0;
    int code = EXIT_OK;
    while (code == EXIT_OK && authority_next(&rest, &line))
        if (span_equal(line.name, name) && (only.size == 0 || span_equal(line.key, only)))
            code = send_revocation(ca, &line, &count);
    if (code != EXIT_OK)
        return code;
    if (count == 0)
        return refuse_name(args,
                           "no certificate was issued to this name, or none for this key; to "
                           "revoke a key that is not recorded, give --public-key",
                           name);
    return authority_mark_revoked(authority, name, only) ? EXIT_OK : EXIT_SYSTEM;
}

static int revoke_names(struct ca *ca, const struct args *args, struct authority *authority)
{
    int code = EXIT_OK;
    for (uint32_t i = 2; i < args->word_count && code == EXIT_OK; i++)
        code = revoke_name(ca, args, authority, SPAN_TEXT(args->words[i]));
    return code;
}

static int resend_revocations(struct ca *ca, const struct authority *authority)
{
    struct span rest = bytes_span(&authority->issued);
    struct issued line;
    uint32_t count = 0;
    int code = EXIT_OK;
    while (code == EXIT_OK && authority_next(&rest, &line))
        if (line.revoked)
            code = send_revocation(ca, &line, &count);
    if (code == EXIT_OK)
        printf("revocations sent: %u\n", count);
    return code;
}

static int run_revoke(const struct args *args, bool resends)
{
    struct authority authority = {0};
    struct args by_operator = *args;
    struct ca *ca = NULL;
    char path[AUTHORITY_PATH_MAX];
    int code = EXIT_SYSTEM;
    if (authority_open(&authority, args->words[1], !resends)) {
        authority_path(&authority, SPAN_TEXT("operator"), path);
        bool is_given = args->credentials != NULL || getenv("CHANGEAGENT_CREDENTIALS") != NULL ||
                        args->key_file != NULL;
        by_operator.credentials = is_given ? args->credentials : path;
        code = args_open(&by_operator, NULL, &ca) == CA_OK ? EXIT_OK : EXIT_USAGE;
    }
    if (code == EXIT_OK)
        code = resends ? resend_revocations(ca, &authority) : revoke_names(ca, args, &authority);
    ca_close(ca);
    authority_close(&authority);
    return code;
}

int verb_authority(const struct args *args)
{
    const char *action = args->action->name;
    int code = strcmp(action, "new") == 0      ? run_new(args)
               : strcmp(action, "list") == 0   ? run_list(args)
               : strcmp(action, "revoke") == 0 ? run_revoke(args, false)
               : strcmp(action, "resend") == 0 ? run_revoke(args, true)
                                               : run_sign(args);
    return print_flush() ? code : EXIT_SYSTEM;
}
