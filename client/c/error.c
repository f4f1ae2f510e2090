/* error.c - what a program learns about failures: the error of the last call, and lines for its
 * log. */
#include "client/c/client.h"

#include "common/clock.h"
#include "common/text.h"

#include <stdio.h>

static const char *const code_names[] = {
    [CA_OK] = "ok",
    [CA_REFUSED] = "refused",
    [CA_USAGE] = "usage",
    [CA_NOT_FOUND] = "not found",
    [CA_TIMEOUT] = "timeout",
    [CA_OPEN] = "open",
    [CA_NO_LEADER] = "no leader",
    [CA_TRUNCATED] = "truncated",
    [CA_NOMEM] = "out of memory",
    [CA_AGAIN] = "again",
    [CA_CONFLICT] = "conflict",
    [CA_RESET] = "reset",
};

const char *ca_code_name(enum ca_code code)
{
    return (size_t)code < COUNT_OF(code_names) ? code_names[code] : "unknown";
}

const struct ca_error *ca_last_error(const struct ca *ca)
{
    return &ca->error;
}

enum ca_code client_fail(struct ca *ca, enum ca_code code, enum err err, const char *detail)
{
    const char *sentence = detail != NULL ? detail : err_sentence(err);
    ca->error = (struct ca_error){.code = code};
    span_to_string(ca->error.name, sizeof ca->error.name, SPAN_TEXT(err_name(err)));
    span_to_string(ca->error.detail, sizeof ca->error.detail, SPAN_TEXT(sentence));
    return code;
}

enum ca_code client_fail_as(struct ca *ca, const struct ca_error *error)
{
    ca->error = *error;
    return error->code;
}

enum ca_code client_no_memory(struct ca *ca)
{
    return client_fail(ca, CA_NOMEM, ERR_NOMEM, NULL);
}

void client_log(struct ca *ca, const char *event, const char *about)
{
    char line[2 * CLIENT_TEXT_MAX];
    if (ca->options.log == NULL)
        return;
    snprintf(line, sizeof line, "%s %s", event, about);
    if (!log_limit_allows(&ca->log_limit, line, clock_now_ms()))
        return;
    ca->options.log(ca->options.log_owner, line);
}
