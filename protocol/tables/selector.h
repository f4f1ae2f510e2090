/* selector.h - PURE: which changes a rule or a validator applies to.
 *
 * A selector is a tag, a tag wildcard (PATH/ followed by a star), or a key prefix; an empty
 * selector matches every change. A selector is stored as text, padded with zeros. A key prefix is
 * marked by a leading control character, which no tag in a table can contain. Prefixes therefore
 * need no member of their own, and rows have the same layout at every feature level. Requests and
 * listings have the separate fields `tag` and `prefix`. */
#ifndef PROTOCOL_TABLES_SELECTOR_H
#define PROTOCOL_TABLES_SELECTOR_H

#include "protocol/log/change.h"
#include "protocol/tables/table.h"

enum { SELECTOR_SIZE = 64, SELECTOR_PREFIX_MAX = SELECTOR_SIZE - 1 };

/* If the selector is a key prefix, sets `prefix` and returns true. The prefix is borrowed from
 * `selector`. */
bool selector_is_prefix(struct span selector, struct span *prefix);

bool selector_matches(struct span selector, const struct change *change);

/* ---- the columns `tag` and `prefix`, which share one member of SELECTOR_SIZE bytes ----------- */

/* Parses a key prefix into a selector. An empty prefix gives the empty selector. Returns ERR_LIMIT
 * if the prefix is longer than SELECTOR_PREFIX_MAX, and ERR_BAD_REQUEST if key_prefix_check rejects
 * it. */
MUST_USE enum err selector_parse_prefix(const struct wire_value *value, void *to);

/* Encodes the column `tag`, which is empty if the selector is a key prefix. */
void selector_encode_tag(const void *from, struct bytes *out);
void selector_encode_prefix(const void *from, struct bytes *out);
bool selector_has_prefix(const void *from);

#define SELECTOR_PREFIX_COLUMN(row, member)                                                       \
    COLUMN("prefix", COLUMN_TEXT, row, member),                                                   \
        .rule = "prefix: must be at most 63 bytes of UTF-8 without control characters, and no * " \
                "at the end",                                                                     \
        .feature_level = CHANGE_LEVEL_KEYS, .parse = selector_parse_prefix,                       \
        .encode = selector_encode_prefix, .is_listed = selector_has_prefix

#endif
