#include "protocol/log/terms.h"

#include "protocol/log/filter.h"
#include "protocol/log/tag.h"

bool terms_add(struct terms *terms, struct span term, const char **reason)
{
    if (span_is(term, "*")) {
        terms->all = true;
        return true;
    }
    if (!tag_check_term(term, reason))
        return false;
    *reason = "there are more than 32 terms";
    if (terms->list.count == TERMS_MAX)
        return false;
    terms->list.at[terms->list.count++] = term;
    return true;
}

/* `tag` may itself be a wildcard term (PATH/ followed by a star). Matching a wildcard as an
 * ordinary tag gives the right result: because it begins with PATH/, it is covered by the same
 * wildcard and by the wildcards of all parent paths. */
bool terms_cover(const struct terms *terms, struct span tag)
{
    bool covered = terms->all;
    for (uint32_t i = 0; i < terms->list.count && !covered; i++)
        covered = filter_term_matches(terms->list.at[i], tag);
    return covered;
}

bool terms_cover_prefix(const struct terms *terms, struct span prefix)
{
    struct span path;
    bool covered = terms->all;
    for (uint32_t i = 0; i < terms->list.count && !covered; i++)
        covered = filter_is_prefix(terms->list.at[i], &path) &&
                  filter_term_matches(terms->list.at[i], prefix);
    return covered;
}

bool terms_let_read(const struct terms *terms, const struct texts *tags)
{
    bool readable = terms->all;
    for (uint32_t i = 0; i < tags->count && !readable; i++)
        readable = terms_cover(terms, tags->at[i]);
    return readable;
}

bool terms_let_write(const struct terms *terms, const struct change *change)
{
    bool is_plain_deletion = change->removes && change->data.size == 0;
    bool fits = terms->all || change->tags.count > 0 || is_plain_deletion;
    for (uint32_t i = 0; i < change->tags.count && fits; i++)
        fits = terms_cover(terms, change->tags.at[i]);
    return fits && (!change->has_key || terms_cover(terms, change->key));
}

/* ---- permissions by key ---------------------------------------------------------------------- */

bool key_prefix_check(struct span prefix, const char **reason)
{
    _Static_assert((int)KEY_PREFIX_MAX == (int)TAG_BYTES_MAX, "tag_check limits the size");
    if (prefix.size > 0 && prefix.data[prefix.size - 1] == '*') {
        *reason = "a key prefix is plain text and must not end in *; leave the * out";
        return false;
    }
    if (tag_check(prefix, reason))
        return true;
    *reason = "a key prefix must be 1 to 256 bytes of UTF-8 without control characters";
    return false;
}

bool key_prefix_is_open_ended(struct span prefix)
{
    return prefix.size > 0 && prefix.data[prefix.size - 1] != '/';
}

bool key_prefixes_add(struct key_prefixes *prefixes, struct span prefix, const char **reason)
{
    if (!key_prefix_check(prefix, reason))
        return false;
    *reason = "there are more than 32 key prefixes";
    if (prefixes->list.count == TERMS_MAX)
        return false;
    prefixes->list.at[prefixes->list.count++] = prefix;
    return true;
}

bool key_prefixes_cover(const struct key_prefixes *prefixes, struct span key_or_prefix)
{
    bool covered = false;
    for (uint32_t i = 0; i < prefixes->list.count && !covered; i++)
        covered = span_starts_with(key_or_prefix, prefixes->list.at[i]);
    return covered;
}

bool key_prefixes_let_write(const struct key_prefixes *prefixes, const struct terms *write,
                            const struct change *change)
{
    bool inherits_tags = change->removes && change->tags.count == 0;
    bool fits = change->has_key && key_prefixes_cover(prefixes, change->key) &&
                (!inherits_tags || change->data.size == 0);
    for (uint32_t i = 0; i < change->tags.count && fits; i++)
        fits = terms_cover(write, change->tags.at[i]);
    return fits;
}
