/* validators.h - PURE: the replicated table of validators, which are HTTP services that approve or
 * reject a put before the leader appends it to the log.
 *
 * consensus/raft/checks.h decides when validators are called, and validator/ makes the calls. A
 * request to change the table and the resulting log entry have the same body, a msgpack map {name,
 * url, tag, secret, timeout_ms, on_failure}. Omitted fields keep their stored values. A body with
 * only `name` removes the validator. From feature level 4 on, `prefix` can take the place of
 * `tag`. */
#ifndef PROTOCOL_TABLES_VALIDATORS_H
#define PROTOCOL_TABLES_VALIDATORS_H

#include "protocol/tables/selector.h"

enum {
    VALIDATORS_MAX = 64,
    VALIDATOR_NAME_MAX = 32,
    VALIDATOR_URL_MAX = 511,
    VALIDATOR_SHORT_URL_MAX = 255, /* the URL limit below feature level 9 */
    VALIDATOR_TAG_MAX = SELECTOR_SIZE,
    VALIDATOR_TIMEOUT_MS_MIN = 50,
    VALIDATOR_TIMEOUT_MS_MAX = 3000,
    VALIDATOR_TIMEOUT_MS_DEFAULT = 1000,
    VALIDATORS_BODY_MAX = 896,
};

enum { VALIDATOR_FAILURE_REFUSES, VALIDATOR_FAILURE_ACCEPTS }; /* the values of on_failure */

/* Texts are padded with zeros. */
struct validator {
    char name[VALIDATOR_NAME_MAX];
    char url[VALIDATOR_URL_MAX + 1];
    char tag[VALIDATOR_TAG_MAX]; /* a selector (selector.h) */
    /* The name under which the nodes' files store the validator's bearer token. Empty if the
     * validator needs no token. */
    char secret[VALIDATOR_NAME_MAX];
    uint64_t timeout_ms, on_failure;
};

/* Sorted by name; unused rows are zero. */
struct validators {
    struct validator at[VALIDATORS_MAX];
    uint64_t count;
    uint8_t short_rows[VALIDATORS_MAX * 400]; /* a buffer for table_save() */
};

extern const struct table_def validators_table;

/* These functions return a field without its padding, borrowed from the row. */
static inline struct span validator_name(const struct validator *validator)
{
    return SPAN(validator->name, strnlen(validator->name, VALIDATOR_NAME_MAX));
}
static inline struct span validator_tag(const struct validator *validator)
{
    return SPAN(validator->tag, strnlen(validator->tag, VALIDATOR_TAG_MAX));
}

/* The fields that a client sets. A string whose data is NULL and a number equal to
 * VALIDATOR_UNCHANGED are left out of the body. */
#define VALIDATOR_UNCHANGED TABLE_UNCHANGED
struct validator_change {
    struct span name, url, tag, secret;
    uint64_t timeout_ms, on_failure;
    struct span prefix;
};
void validators_encode_body(const struct validator_change *change, struct bytes *out);

#endif
