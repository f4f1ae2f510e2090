/* enroll.c - the command enroll: gets or renews the certificate of this machine. */
#include "client/operate.h"
#include "client/private.h"
#include "client/program/print_text.h"
#include "authority/enroll_hook.h"
#include "cmd/changeagent/verbs.h"
#include "common/clock.h"
#include "common/credentials.h"
#include "common/err.h"
#include "common/file.h"
#include "common/text.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DEFAULT_WAIT_MS = 300000, RESEND_MS = ENROLL_TTL_S * 1000 / 2 };

/* Credentials with which this machine can send its request: either its own certificate or the
 * ticket. A ticket is a credentials file that a group of machines shares for enrollment. */
struct identity {
    char path[PATH_MAX];
    struct credentials credentials;
    /* The group of machines that the certificate belongs to; empty if the file cannot be used. */
    char group[CERTIFICATE_NAME_MAX + 1];
    char fault[CREDENTIALS_WRONG_MAX]; /* the reason why the file cannot be used */
};

struct enrollment {
    const struct args *args;
    const char *key_file;
    struct identity own, ticket;
    struct enroll_request request;
    uint64_t end_ms;
};

static void enrollment_close(struct enrollment *enrollment)
{
    credentials_close(&enrollment->own.credentials);
    credentials_close(&enrollment->ticket.credentials);
    enroll_request_close(&enrollment->request);
}

static uint64_t remaining_ms(const struct enrollment *enrollment)
{
    return sub_or_zero(enrollment->end_ms, clock_now_ms());
}

/* ---- files ----------------------------------------------------------------------------------- */

static bool complain(const char *path)
{
    print_stderr("enroll: %s: %s", path, strerror(errno));
    return false;
}

/* Creates the key file unless it exists. The file is written under a temporary name and then
 * renamed, so that a crash cannot leave an incomplete key file. */
static bool create_key(const char *path)
{
    SCOPED(keys) keys = {0};
    char staged[PATH_MAX], copy[PATH_MAX];
    snprintf(staged, sizeof staged, "%.4090s.new", path);
    snprintf(copy, sizeof copy, "%s", path);
    int dir = open(dirname(copy), O_RDONLY | O_CLOEXEC);
    if (dir < 0)
        return complain(path);
    (void)flock(dir, LOCK_EX);
    (void)unlink(staged);
    bool exists = access(path, F_OK) == 0 || (keys_make_file(&keys, staged) == ERR_NONE &&
                                              (rename(staged, path) == 0 || complain(path)));
    (void)fsync(dir);
    close(dir);
    return exists;
}

static int load_key(const char *path, uint8_t public_key[KEY_SIZE])
{
    SCOPED(keys) keys = {0};
    char wrong[CREDENTIALS_WRONG_MAX];
    if (access(path, F_OK) != 0 && !create_key(path))
        return EXIT_SYSTEM;
    if (credentials_read_key(keys.secret_key, path, wrong) != ERR_NONE) {
        print_stderr("enroll: %s", wrong);
        return EXIT_USAGE;
    }
    curve_keys_complete(public_key, keys.secret_key);
    return EXIT_OK;
}

/* Stores the name of the certificate's group in `group`. Returns false if the certificate belongs
 * to no group, if its name differs from the name in the credentials file, or if the file's role is
 * not "client". */
static bool find_group(const struct credentials *credentials, char group[CERTIFICATE_NAME_MAX + 1])
{
    SCOPED(bytes) body = {0};
    struct certificate certificate;
    const char *reason;
    return certificate_read_text(SPAN_TEXT(credentials->certificate), &body, &certificate,
                                 &reason) == ERR_NONE &&
           span_is(certificate.name, credentials->name) &&
           strcmp(credentials->role, "client") == 0 &&
           span_to_string(group, CERTIFICATE_NAME_MAX + 1, enroll_group_of(&certificate)) &&
           group[0] != '\0';
}

static void read_identity(struct identity *identity, const char *path, bool is_ticket)
{
    snprintf(identity->path, sizeof identity->path, "%.4090s%s", path, is_ticket ? "" : ".cred");
    if (credentials_read(&identity->credentials, identity->path, identity->fault) == ERR_NONE &&
        ((is_ticket && !identity->credentials.has_secret) ||
         !find_group(&identity->credentials, identity->group)))
        snprintf(identity->fault, sizeof identity->fault,
                 "%.200s is not a ticket; use the file GROUP-ticket.cred that `changeagent "
                 "authority serve` writes",
                 identity->path);
}

/* Writes the credentials to KEYFILE.cred while holding a lock on the key file. Running clients take
 * the same lock when they write KEYFILE.cred. */
static bool save(const struct enrollment *enrollment, const struct credentials *credentials)
{
    const char *path = enrollment->own.path;
    int fd = open(enrollment->key_file, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return complain(enrollment->key_file);
    (void)flock(fd, LOCK_EX);
    bool is_saved = credentials_write(credentials, path) == ERR_NONE || complain(path);
    close(fd);
    return is_saved;
}

/* ---- the reply ------------------------------------------------------------------------------- */

/* Returns why the credentials `next` from a reply must be rejected, or NULL if they are acceptable.
 * Any client that may write all keys can forge a reply, so `next` gets the same checks as a renewed
 * certificate that is published in the log. `next` may add a trusted authority or cluster key only
 * if the ticket trusts that authority or key. */
static const char *find_objection(const struct enrollment *enrollment,
                                  const struct credentials *next)
{
    const struct credentials *own = &enrollment->own.credentials;
    bool needs_ticket = enrollment->own.group[0] == '\0' || credentials_add_authority(own, next) ||
                        credentials_add_server_key(own, next);
    SCOPED(credentials) trusted = needs_ticket ? enrollment->ticket.credentials : *own;
    memcpy(trusted.public_key, enrollment->request.key, KEY_SIZE);
    return credentials_objection(&trusted, next);
}

/* Returns true if a node rejects the credentials. It is asked only if they have expired by the time
 * of the log. That time alone proves nothing, because it can be far ahead. */
static bool is_expired(const struct enrollment *enrollment, struct ca *ca,
                       const struct credentials *next)
{
    if (certificate_until(SPAN_TEXT(next->certificate)) > ca_log_time(ca) / 1000000000)
        return false;
    SCOPED(credentials) whole = *next;
    SCOPED(bytes) text = {0};
    char path[32], wrong[CREDENTIALS_WRONG_MAX];
    struct args args = *enrollment->args;
    struct ca *probe = NULL;
    int fd = memfd_create("credentials", MFD_CLOEXEC);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    args.credentials = path;
    args.key_file = "";
    whole.has_secret =
        credentials_read_key(whole.secret_key, enrollment->key_file, wrong) == ERR_NONE;
    credentials_print(&whole, &text);
    bool is_denied = fchmod(fd, 0600) == 0 && file_write_all(fd, bytes_span(&text)) &&
                     args_open(&args, NULL, &probe) == CA_OK &&
                     ca_head(probe, &(struct ca_head){0}) != CA_OK &&
                     strcmp(ca_last_error(probe)->name, err_name(ERR_DENIED)) == 0;
    file_wipe(&text);
    ca_close(probe);
    close(fd);
    return is_denied;
}

static int accept_reply(const struct enrollment *enrollment, struct ca *ca, struct span reply)
{
    SCOPED(credentials) next = {0};
    char group[CERTIFICATE_NAME_MAX + 1];
    if (span_starts_with(reply, SPAN_TEXT(ENROLL_REFUSAL))) {
        print_stderr("enroll: %.*s", (int)min_u64(reply.size, 500), (const char *)reply.data);
        return EXIT_REFUSED;
    }
    bool is_readable = credentials_parse(&next, reply) && credentials_are_public(&next) &&
                       find_group(&next, group);
    const char *objection =
        is_readable ? find_objection(enrollment, &next) : "it is not the certificate of a machine";
    if (objection != NULL) {
        print_stderr("enroll: the reply is rejected: %s; if the authority is being replaced, "
                     "install the newest ticket",
                     objection);
        return EXIT_REFUSED;
    }
    if (is_expired(enrollment, ca, &next)) {
        print_stderr("enroll: the new certificate has already expired; correct the signer's clock");
        return EXIT_REFUSED;
    }
    if (!save(enrollment, &next))
        return EXIT_SYSTEM;
    const char *former = enrollment->own.credentials.name;
    if (former[0] != '\0' && strcmp(former, next.name) != 0)
        print_stderr("enroll: warning: this machine was named %s; restart the programs other than "
                     "sync that use "
                     "its certificate, and remove the consumers of that name",
                     former);
    puts(next.name);
    return EXIT_OK;
}

/* ---- the request ----------------------------------------------------------------------------- */

/* Sends one request, and waits for the reply. Returns CA_AGAIN if no reply arrives before half of
 * the request's TTL has passed or --wait expires. */
static enum ca_code exchange(const struct enrollment *enrollment, struct ca *ca, const char *group,
                             struct bytes *reply)
{
    SCOPED(bytes) text = {0};
    struct ca_watch *watch = NULL;
    uint8_t id[ENROLL_ID_SIZE];
    random_fill(id, sizeof id);
    const struct enroll_keys keys = enroll_keys_of(SPAN_TEXT(group), id);
    enroll_request_encode(&enrollment->request, &text);
    const struct ca_change change = {.key = keys.request, .data = {text.data, text.size}};
    enum ca_code code = ca_put_keys(ca, NULL, NULL, &(struct ca_key_options){.ttl_s = ENROLL_TTL_S},
                                    &change, 1, NULL);
    if (code == CA_OK)
        code = ca_watch_open(ca, &(struct ca_watch_options){.prefix = keys.reply}, &watch);
    uint64_t end_ms = min_u64(enrollment->end_ms, clock_now_ms() + RESEND_MS);
    while (code == CA_OK && reply->size == 0) {
        const struct ca_watch_event *event;
        code = ca_watch_next(watch, (uint32_t)sub_or_zero(end_ms, clock_now_ms()), &event);
        if (code == CA_OK && event->kind == CA_WATCH_CHANGE && !event->row->removes)
            bytes_append_span(reply, SPAN_OF(event->row->data));
    }
    ca_watch_close(watch);
    return code;
}

static int request_certificate(const struct enrollment *enrollment, const struct identity *identity,
                               struct ca *ca)
{
    SCOPED(bytes) reply = {0};
    enum ca_code code;
    do
        code = exchange(enrollment, ca, identity->group, &reply);
    while (code == CA_AGAIN && remaining_ms(enrollment) > 0);
    if (code == CA_OK)
        return accept_reply(enrollment, ca, bytes_span(&reply));
    if (code == CA_AGAIN) {
        print_stderr("enroll: no signer has replied; check that `changeagent authority serve` is "
                     "running for the group %s",
                     identity->group);
        return EXIT_TIMEOUT;
    }
    print_stderr("enroll: cannot ask as %s: %s: %s", identity->credentials.name,
                 ca_last_error(ca)->name, ca_last_error(ca)->detail);
    return code == CA_OPEN || code == CA_NO_LEADER ? EXIT_TIMEOUT : args_exit_code(code);
}

static bool collect_evidence(struct enrollment *enrollment, struct ca *ca)
{
    struct enroll_hook hook = {.request = &enrollment->request,
                               .output = &enrollment->request.evidence,
                               .end_ms = enrollment->end_ms};
    enroll_hook_start(&hook, enrollment->args->enroll.evidence);
    const char *failure = enroll_hook_finish(&hook, ca);
    if (failure != NULL)
        print_stderr("enroll: the command of --evidence has failed: %s", failure);
    return failure == NULL;
}

/* Connects as `identity`, requests a certificate, and returns the exit code. `put_ms` is the
 * timeout for writing the request. */
static int ask(struct enrollment *enrollment, const struct identity *identity, uint64_t put_ms)
{
    struct args args = *enrollment->args;
    struct ca *ca;
    bool is_ticket = identity == &enrollment->ticket;
    args.credentials = identity->path;
    args.key_file = is_ticket ? "" : enrollment->key_file;
    args.timeout_ms = max_u64(put_ms, 1);
    if (args_open(&args, &(struct ca_options){.log = args_log_waits}, &ca) != CA_OK)
        return EXIT_USAGE;
    if (is_ticket && args.enroll.evidence != NULL && !collect_evidence(enrollment, ca))
        return args_finish(ca, EXIT_REFUSED);
    return args_finish(ca, request_certificate(enrollment, identity, ca));
}

/* Requests a certificate with the machine's own certificate first, and falls back to the ticket. If
 * there is a ticket, the first attempt gets only half of the remaining time to write its request,
 * because a machine that has missed a change of the cluster key cannot even connect with its own
 * certificate. */
static int enroll(struct enrollment *enrollment)
{
    struct identity *own = &enrollment->own, *ticket = &enrollment->ticket;
    bool has_ticket = ticket->group[0] != '\0';
    int code = EXIT_USAGE;
    if (memcmp(own->credentials.public_key, enrollment->request.key, KEY_SIZE) != 0 ||
        (has_ticket && strcmp(own->group, ticket->group) != 0))
        own->group[0] = '\0';
    if (own->group[0] != '\0') {
        bytes_append_span(&enrollment->request.certificate,
                          SPAN_TEXT(own->credentials.certificate));
        code = ask(enrollment, own, remaining_ms(enrollment) / (has_ticket ? 2 : 1));
        if (code == EXIT_OK || code == EXIT_SYSTEM || remaining_ms(enrollment) == 0)
            return code;
        print_stderr("enroll: asking again with the ticket");
    }
    if (has_ticket)
        return ask(enrollment, ticket, remaining_ms(enrollment));
    print_stderr("enroll: %s", ticket->fault);
    return code;
}

int verb_enroll(const struct args *args)
{
    uint64_t wait_ms = args->timeout_ms > 0 ? args->timeout_ms : DEFAULT_WAIT_MS;
    const char *key_file = args->key_file != NULL ? args->key_file : getenv("CHANGEAGENT_KEY_FILE");
    SCOPED(enrollment) enrollment = {.args = args, .key_file = key_file};
    char *host = enrollment.request.host;
    if (args->enroll.ticket == NULL || key_file == NULL || key_file[0] == '\0')
        return args_usage(args, "give both --ticket FILE and --key-file FILE");
    (void)gethostname(host, sizeof enrollment.request.host);
    host[strcspn(host, ".")] = '\0';
    if (!enroll_label_is_valid(SPAN_TEXT(host)))
        return args_usage(args, "the host name '%s' must have " ENROLL_LABEL_RULE, host);
    int code = load_key(key_file, enrollment.request.key);
    read_identity(&enrollment.own, key_file, false);
    read_identity(&enrollment.ticket, args->enroll.ticket, true);
    enrollment.end_ms = clock_now_ms() + min_u64(wait_ms, UINT32_MAX);
    return code == EXIT_OK ? enroll(&enrollment) : code;
}
