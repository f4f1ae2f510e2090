#include "delivery/source/renewal_check.h"

#include "client/private.h"
#include "client/program/print_text.h"
#include "common/credentials.h"
#include "common/text.h"
#include "delivery/diff/differences.h"
#include "protocol/log/certificate.h"

#include <inttypes.h>

/* Parses the certificate in a credentials file, and returns false if there is no valid one. The
 * certificate borrows from `body`. */
static bool read_certificate(struct span file, struct bytes *body, struct certificate *certificate)
{
    const struct span start = SPAN_TEXT("    certificate = \"");
    const char *reason;
    while (file.size > 0) {
        struct span line = span_take_line(&file);
        if (!span_starts_with(line, start))
            continue;
        struct span rest = SPAN(line.data + start.size, line.size - start.size);
        return certificate_read_text(span_take_until(&rest, '"'), body, certificate, &reason) ==
               ERR_NONE;
    }
    return false;
}

static bool may_watch(const struct certificate *certificate, struct span prefix)
{
    return certificate->role == CERTIFICATE_OPERATOR || certificate->read.all ||
           key_prefixes_cover(&certificate->read_keys, prefix);
}

bool renewal_check_locks_out(const struct ca_row *from, const struct ca_row *to, const char *prefix)
{
    SCOPED(bytes) last_body = {0}, next_body = {0};
    struct certificate last, next;
    if (from == NULL || !read_certificate(difference_data(from), &last_body, &last) ||
        !read_certificate(difference_data(to), &next_body, &next) ||
        memcmp(last.key, next.key, KEY_SIZE) != 0)
        return false;
    return (may_watch(&last, SPAN_TEXT(prefix)) && !may_watch(&next, SPAN_TEXT(prefix))) ||
           (may_watch(&last, SPAN_OF(from->key)) && !may_watch(&next, SPAN_OF(from->key)));
}

static bool read_public(const struct ca_row *row, struct credentials *credentials)
{
    struct span file = difference_data(row);
    return file.size > 0 &&
           memmem(file.data, file.size, "server-key", strlen("server-key")) != NULL &&
           credentials_parse(credentials, file) && credentials_are_public(credentials);
}

static void note(struct renewal_harm *harm, const char *path, const char *reason)
{
    if (reason != NULL && harm->count++ == 0) {
        harm->path = path;
        harm->reason = reason;
    }
}

void renewal_check_add(struct renewal_check *check, const struct ca *ca, const char *path,
                       const struct ca_row *from, const struct ca_row *to)
{
    if (from == NULL)
        return;
    SCOPED(credentials) last = {0}, next = {0};
    if (!read_public(from, &last) || !read_public(to, &next))
        return;
    note(&check->rejected, path, credentials_objection(&last, &next));
    note(&check->locked_out, path, credentials_lockout(ca, &last, &next));
}

void renewal_check_warn(const struct renewal_check *check)
{
    const struct renewal_harm *harm = &check->rejected;
    if (harm->count > 0)
        print_stderr("publish: warning: machines will reject %" PRIu64 " of these certificates, "
                     "unless you have installed them there as KEYFILE.cred (%s: %s)",
                     harm->count, harm->path, harm->reason);
    harm = &check->locked_out;
    if (harm->count > 0)
        print_stderr("publish: warning: %" PRIu64
                     " of these certificates may leave their machines unable to connect (%s: %s); "
                     "restart all servers with their new files first",
                     harm->count, harm->path, harm->reason);
}
