#include "client/c/follow/stream_filter.h"

#include "client/c/follow/stream.h"
#include "client/private.h"
#include "protocol/log/certificate.h"

#include <assert.h>

/* Returns an empty string if no certificate decides the tags. */
static const char *certificate_of(const struct ca_follow *follow)
{
    const char *text = credentials_renewal_certificate(follow->ca);
    return follow->topics.tags == 0 && text != NULL ? text : "";
}

/* As in auth_narrow(), a permission by key needs no tags. */
bool stream_filter_own_tags(const struct ca *ca, const char *key, struct bytes *store,
                            struct texts *tags)
{
    struct certificate own;
    const char *reason, *text = credentials_renewal_certificate(ca);
    if (tags->count > 0 || text == NULL || text[0] == 0)
        return true;
    if (certificate_read_text(SPAN_TEXT(text), store, &own, &reason) != ERR_NONE)
        return false;
    if (!own.read.all && !key_prefixes_cover(&own.read_keys, SPAN_TEXT(key)))
        *tags = own.read.list;
    return true;
}

bool stream_filter_is_stale(const struct ca_follow *follow)
{
    const struct stream_filter *filter = &follow->filter;
    return !filter->is_set ||
           strncmp(filter->signature, certificate_of(follow), sizeof filter->signature) != 0;
}

void stream_filter_update(struct ca_follow *follow)
{
    struct stream_filter *filter = &follow->filter;
    const struct topics *topics = &follow->topics;
    const struct filter terms = {&filter->tags, &topics->all_tags, &topics->no_tags};
    const char *text = certificate_of(follow);
    const char *key = follow->key[0] != 0 ? follow->key : follow->prefix;
    assert(follow->request == NULL);
    bytes_close(&filter->certificate);
    *filter = (struct stream_filter){.is_set = true, .certificate.soft = true};
    memcpy(filter->signature, text, strnlen(text, sizeof filter->signature));
    for (uint32_t i = 0; i < topics->tags; i++)
        filter->tags.at[filter->tags.count++] = topics_tag(topics, i);
    if (stream_filter_own_tags(follow->ca, key, &filter->certificate, &filter->tags))
        filter->size = followed_encode(&terms, SPAN_TEXT(follow->key), SPAN_TEXT(follow->prefix),
                                       filter->record);
}
