/* key_check.c - rejects invalid keys and prefixes before a request is sent. */
#include "client/c/handle/client.h"

#include "common/utf8.h"

enum ca_code client_check_key(struct ca *ca, const char *key)
{
    struct span text = client_text(key);
    if (text.size == 0 || text.size > CHANGE_KEY_MAX)
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "a key must have 1 to 1024 bytes");
    if (!utf8_is_valid(text))
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "the key is not valid UTF-8");
    return CA_OK;
}

enum ca_code client_check_prefix(struct ca *ca, const char *prefix)
{
    struct span text = client_text(prefix);
    if (text.size > CHANGE_KEY_MAX)
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "the prefix is longer than 1024 bytes");
    if (!utf8_is_valid(text))
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "the prefix is not valid UTF-8");
    return CA_OK;
}

enum ca_code client_check_filter(struct ca *ca, const struct ca_key_filter *filter)
{
    if (filter->key == NULL)
        return client_check_prefix(ca, filter->prefix);
    if (client_text(filter->prefix).size > 0)
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST,
                           "a filter can have a key or a prefix, but not both");
    return client_check_key(ca, filter->key);
}
