#include "cmd/changeagent/admin/authority_revoke.h"

#include "cmd/changeagent/admin/authority_sign.h"
#include "client/operate.h"
#include "client/program/print_text.h"
#include "common/clock.h"
#include "common/text.h"
#include "delivery/format/release_plan.h"
#include "delivery/rollout/consumer_list.h"
#include "protocol/tables/consumer_expiry.h"

#include <stdlib.h>

/* The distinct keys to revoke. A key has a line in `issued` for each renewal, but needs only one
 * revocation, which lasts until all its certificates have expired. */
struct revoked_keys {
    struct string_table keys;
    struct bytes ends; /* the latest expiry time (uint64_t) of each key, indexed like `keys` */
};

static void revoked_keys_open(struct revoked_keys *revoked)
{
    random_fill(revoked->keys.key, sizeof revoked->keys.key);
}

static void revoked_keys_close(struct revoked_keys *revoked)
{
    string_table_close(&revoked->keys);
    bytes_close(&revoked->ends);
}

static uint64_t *end_at(const struct revoked_keys *revoked, uint32_t number)
{
    return (uint64_t *)(void *)revoked->ends.data + number;
}

/* Adds the public key of `line` to the keys to revoke, unless its certificate cannot be read. */
static void add_line(struct revoked_keys *revoked, const struct issued_line *line)
{
    SCOPED(bytes) body = {0};
    struct certificate certificate;
    const char *reason;
    if (certificate_read_text(line->certificate, &body, &certificate, &reason) != ERR_NONE)
        return;
    uint32_t count = revoked->keys.count;
    uint32_t number = string_table_add(&revoked->keys, SPAN(certificate.key, KEY_SIZE));
    if (number == count)
        bytes_append(&revoked->ends, &certificate.until, sizeof certificate.until);
    *end_at(revoked, number) = max_u64(*end_at(revoked, number), certificate.until);
}

static int send_all(struct ca *ca, const struct revoked_keys *revoked)
{
    char key[KEY_TEXT_SIZE];
    for (uint32_t i = 0; i < revoked->keys.count; i++) {
        keys_print(string_table_text(&revoked->keys, i).data, key);
        if (ca_revoke(ca, key, *end_at(revoked, i), NULL) != CA_OK)
            return args_fail(ca_last_error(ca));
    }
    return EXIT_OK;
}

/* Adds a placeholder line to `issued` if the public key `text` is not recorded there, so that the
 * key can be revoked. The expiry time of its certificate is unknown, so the maximum lifetime is
 * assumed. */
static void add_if_lost(struct authority *authority, struct span name, struct span text)
{
    uint8_t key[KEY_SIZE];
    const struct issued_line *line = issued_find_key(&authority->issued, text);
    if (keys_parse(text, key) != ERR_NONE || (line != NULL && span_equal(line->key, text)))
        return;
    print_stderr("warning: %s/issued has no certificate for this key; revoking it for 3650 days. "
                 "If the key is mistyped, the key that you meant to revoke stays valid",
                 authority->dir);
    uint64_t now_s = clock_wall_ns(NULL) / 1000000000;
    issued_add_lost(&authority->issued, name, key,
                    now_s + AUTHORITY_FOR_MAX_S + AUTHORITY_SAME_END_S);
}

/* Returns the first line whose public key equals `only`, searching from `line` towards older lines,
 * or NULL. If `only` is empty, returns `line`. */
static const struct issued_line *with_key(const struct issued_line *line, struct span only)
{
    while (line != NULL && only.size > 0 && !span_equal(line->key, only))
        line = line->older;
    return line;
}

/* Revokes all keys that were certified for the name, or only the key given by --public-key. Older
 * certificates are included, because they may have another key and still be valid. */
static int revoke_name(struct ca *ca, const struct args *args, struct authority *authority,
                       struct span name)
{
    SCOPED(revoked_keys) revoked = {0};
    struct span only = args->public_key != NULL ? SPAN_TEXT(args->public_key) : (struct span){0};
    revoked_keys_open(&revoked);
    add_if_lost(authority, name, only);
    const struct issued_line *line, *newest = with_key(issued_find(&authority->issued, name), only);
    for (line = newest; line != NULL; line = with_key(line->older, only))
        add_line(&revoked, line);
    if (revoked.keys.count == 0)
        return authority_refuse_name(
            args,
            "no certificate was issued to this name, or none for this key; to "
            "revoke a key that is not recorded, give --public-key",
            name);
    int code = send_all(ca, &revoked);
    for (line = newest; code == EXIT_OK && line != NULL; line = with_key(line->older, only))
        issued_revoke(&authority->issued, line);
    return code;
}

/* Warns about each consumer whose key is revoked. NAME.release consumers are skipped, because
 * removing the consumer NAME also removes NAME.release. */
static void warn_of_revoked_consumers(struct ca *ca)
{
    SCOPED(consumer_list) list = {0};
    if (consumer_list_read(&list, ca, NULL, 0) != CA_OK)
        print_stderr("warning: the consumers could not be listed; rollouts wait for those whose "
                     "key is revoked, so look for them with `changeagent consumer list`");
    for (uint32_t i = 0; i < list.all.count; i++) {
        const struct ca_consumer_info *consumer = &list.all.at[i];
        if (consumer->is_rejected && consumer->failure != NULL &&
            strcmp(consumer->failure, CONSUMER_LOCKOUT_REVOKED) == 0 &&
            !release_plan_is_watched(consumer->prefix))
            print_stderr("warning: the key of the consumer %s is revoked, so rollouts wait for it; "
                         "unless it gets new credentials, run: changeagent consumer remove %s",
                         consumer->name, consumer->name);
    }
}

/* Revokes the names in order, and stops at the first failure. `issued` is saved even after a
 * failure, because the preceding names are already revoked. */
static int revoke_names(struct ca *ca, const struct args *args, struct authority *authority)
{
    int code = EXIT_OK;
    for (uint32_t i = 2; i < args->word_count && code == EXIT_OK; i++)
        code = revoke_name(ca, args, authority, SPAN_TEXT(args->words[i]));
    if (authority->issued.has_marks && !issued_save(&authority->issued, authority->dir))
        return EXIT_SYSTEM;
    if (code == EXIT_OK)
        warn_of_revoked_consumers(ca);
    return code;
}

static int resend_revocations(struct ca *ca, const struct authority *authority)
{
    SCOPED(revoked_keys) revoked = {0};
    revoked_keys_open(&revoked);
    for (size_t i = 0; i < authority->issued.line_count; i++)
        if (authority->issued.lines[i].revoked)
            add_line(&revoked, &authority->issued.lines[i]);
    int code = send_all(ca, &revoked);
    if (code == EXIT_OK)
        printf("revocations sent: %u\n", revoked.keys.count);
    return code;
}

bool authority_connect(const struct args *args, const struct ca_options *base, struct ca **ca)
{
    struct args by_operator = *args;
    char path[AUTHORITY_PATH_MAX];
    if (args->credentials == NULL && getenv("CHANGEAGENT_CREDENTIALS") == NULL &&
        args->key_file == NULL)
        by_operator.credentials = path_join(path, sizeof path, args->words[1], "operator.cred");
    return args_open(&by_operator, base, ca) == CA_OK;
}

int authority_revoke(const struct args *args, bool resends)
{
    const struct ca_options reads_own_writes = {.linearizable = true};
    struct authority authority = {0};
    struct ca *ca = NULL;
    int code = EXIT_SYSTEM;
    if (authority_open(&authority, args->words[1], !resends))
        code = authority_connect(args, &reads_own_writes, &ca) ? EXIT_OK : EXIT_USAGE;
    if (code == EXIT_OK)
        code = resends ? resend_revocations(ca, &authority) : revoke_names(ca, args, &authority);
    ca_close(ca);
    authority_close(&authority);
    return code;
}
