#include "delivery/source/renewal_check.h"

#include "common/text.h"
#include "delivery/diff/differences.h"
#include "protocol/log/certificate.h"

/* The certificate borrows from `body`. */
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
