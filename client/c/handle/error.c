/* error.c - reports failures to the program, through ca_last_error and through the program's log
 * callback. */
#include "client/c/handle/client.h"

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

void client_describe_error(struct ca_error *error, enum err err, const char *detail)
{
    const char *sentence = detail != NULL ? detail : err_sentence(err);
    span_to_string(error->name, sizeof error->name, SPAN_TEXT(err_name(err)));
    span_to_string(error->detail, sizeof error->detail, SPAN_TEXT(sentence));
}

void client_set_error(struct ca_error *error, enum ca_code code, enum err err, const char *detail)
{
    *error = (struct ca_error){.code = code};
    client_describe_error(error, err, detail);
}

enum ca_code client_fail(struct ca *ca, enum ca_code code, enum err err, const char *detail)
{
    client_set_error(&ca->error, code, err, detail);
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

bool client_forgives(const struct ca *ca, const struct ca_error *error, bool *was_denied)
{
    if (ca->renewal == NULL || *was_denied || strcmp(error->name, err_name(ERR_DENIED)) != 0)
        return false;
    *was_denied = true;
    return true;
}

bool error_is_repairable(const struct ca_error *error)
{
    return strcmp(error->name, err_name(ERR_CORRUPT)) == 0 ||
           strcmp(error->name, err_name(ERR_IO)) == 0;
}

bool error_is_temporary(const struct ca_error *error)
{
    return error->code == CA_TIMEOUT || error->code == CA_NO_LEADER || error->code == CA_OPEN ||
           error_is_repairable(error);
}

void error_forget(struct ca *ca)
{
    ca->error = (struct ca_error){0};
}

bool client_awaits_repair(struct ca *ca, const struct ca_error *error)
{
    char about[sizeof error->name + sizeof error->detail + 2];
    if (!error_is_repairable(error))
        return false;
    snprintf(about, sizeof about, "%s: %s", error->name, error->detail);
    client_log(ca, "waiting for a repair:", about);
    return true;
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
