#include "delivery/publish/split_check.h"

#include "common/err.h"
#include "common/text.h"
#include "delivery/format/split_file.h"
#include "delivery/publish/prefix_batch.h"
#include "protocol/tables/selector.h"

#define PROBE "changeagent: a test value, which is never written"

static bool has_error(const struct split_check *check, enum err err)
{
    return strcmp(check->error.name, err_name(err)) == 0;
}

static bool list_validators(struct split_check *check)
{
    check->validators = bytes_zeroed(1, sizeof *check->validators);
    check->is_listed = ca_validators(check->ca, check->validators) == CA_OK;
    check->error = *ca_last_error(check->ca);
    return check->is_listed || has_error(check, ERR_DENIED);
}

static bool covers(const struct ca_validator *validator, const struct change *file)
{
    return validator->prefix[0] != '\0' ? span_starts_with(file->key, SPAN_TEXT(validator->prefix))
                                        : selector_matches(SPAN_TEXT(validator->tag), file);
}

/* Sends a dry run of a put with a dummy value, to see whether a validator rejects it. ERR_DENIED is
 * not treated as a failure: a client that may not write the key can only preview the publish, so it
 * cannot bypass a validator. */
static bool probe(struct split_check *check, const struct change *file, bool *is_covered)
{
    char prefix[CHANGE_KEY_MAX + 1];
    SCOPED(prefix_put) put = {.prefix = prefix, .limits = &change_limits_default};
    SCOPED(bytes) body = {0};
    struct change change = *file;
    struct ca_result result;
    span_to_string(prefix, sizeof prefix, file->key);
    change.data = SPAN_TEXT(PROBE);
    prefix_put_add_change(&put, &change);
    prefix_put_encode_rehearsal(&put, &body);
    prefix_batch_rehearse_body(check->ca, &body, &check->next_rehearsal_ms, &result);
    check->error = result.error;
    *is_covered = has_error(check, ERR_REJECTED) || has_error(check, ERR_VALIDATOR);
    return result.error.code == CA_OK || *is_covered || has_error(check, ERR_DENIED);
}

bool split_check_begins_file(const struct difference *difference, struct span *name)
{
    return difference->from == NULL &&
           split_file_parse_key(difference->key, name, NULL) == SPLIT_KEY_INDEX;
}

bool split_check_is_covered(struct split_check *check, const struct change *file, bool *is_covered)
{
    *is_covered = false;
    if (check->validators == NULL && !list_validators(check))
        return false;
    if (!check->is_listed)
        return probe(check, file, is_covered);
    for (uint32_t i = 0; i < check->validators->count; i++)
        *is_covered = *is_covered || covers(&check->validators->at[i], file);
    return true;
}

void split_check_close(struct split_check *check)
{
    bytes_free(check->validators);
    *check = (struct split_check){0};
}
