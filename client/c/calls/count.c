/* count.c - counts matching changes. Each request counts a part of the log; they are summed up
 * here. */
#include "client/c/handle/client.h"

static enum err copy_estimate(void *into, const struct message *reply)
{
    struct message_estimate_is *is = into;
    *is = reply->estimate_is;
    return ERR_NONE;
}

static enum ca_code count_part(struct ca *ca, const struct ca_query *query,
                               const struct ca_key_filter *keys, bool exact,
                               struct message_estimate_is *is)
{
    struct client_request *request = requests_open(ca, MESSAGE_ESTIMATE);
    if (request == NULL)
        return client_no_memory(ca);
    struct message_estimate *estimate = &request->message.estimate;
    estimate->since = query->since;
    estimate->until = query->until;
    client_set_tags(&estimate->tags, query->tags, query->tag_count);
    client_set_tags(&estimate->all_tags, query->all_tags, query->all_count);
    client_set_tags(&estimate->no_tags, query->no_tags, query->no_count);
    estimate->since_time = query->since_time;
    estimate->until_time = query->until_time;
    estimate->key = client_text(keys->key);
    estimate->prefix = client_text(keys->prefix);
    estimate->exact = exact;
    estimate->min_id = ca->seen;
    estimate->consistency = client_consistency(ca, &estimate->max_lag_ms);
    return client_call(ca, request, copy_estimate, is);
}

/* Changes that are written meanwhile are not counted: the first reply determines the end. */
static enum ca_code sum_up(struct ca *ca, struct ca_query query, const struct ca_key_filter *keys,
                           bool exact, struct ca_count *count)
{
    struct message_estimate_is is = {0};
    *count = (struct ca_count){.exact = true, .last_id = query.until};
    for (bool first = true; !is.at_end; first = false) {
        enum ca_code code = count_part(ca, &query, keys, exact, &is);
        if (code != CA_OK)
            return code;
        if (!is.at_end && is.scanned_to <= query.since)
            return client_fail(ca, CA_REFUSED, ERR_BAD_MESSAGE,
                               "the node made no progress in its count");
        count->count += is.count;
        count->bytes += is.bytes;
        count->exact = count->exact && is.exact;
        if (first) {
            count->first_id = is.first_id;
            count->last_id = is.last_id;
            query.until = query.until > 0 && query.until < is.last_id ? query.until : is.last_id;
        }
        query.since = is.scanned_to;
    }
    return CA_OK;
}

/* The fields that shape a page have no meaning here. */
static bool is_for_count(const struct ca_query *query)
{
    return query->cursor == NULL && query->before == NULL && !query->now && query->limit == 0 &&
           query->bytes == 0 && query->block_ms == 0 && query->at_time == 0 && !query->last &&
           !query->reverse && !query->headers_only && !query->latest;
}

enum ca_code ca_count_keys(struct ca *ca, const struct ca_query *query,
                           const struct ca_key_filter *filter, struct ca_count *count)
{
    const struct ca_key_filter keys = filter != NULL ? *filter : (struct ca_key_filter){0};
    *count = (struct ca_count){0};
    if (client_check_filter(ca, &keys) != CA_OK)
        return CA_USAGE;
    if (!is_for_count(query))
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST,
                           "only tags, since, until, since_time and until_time apply to a count");
    if (!client_query_is_valid(query))
        return client_fail(ca, CA_USAGE, ERR_BAD_REQUEST,
                           "tags: at most 64 tags of 1 to 256 bytes each are allowed");
    enum ca_code code = sum_up(ca, *query, &keys, false, count);
    if (code != CA_OK || count->exact || count->count > CA_COUNT_EXACT_MAX)
        return code;
    struct ca_query again = *query;
    struct ca_count estimate = *count;
    again.until = query->until > 0 && query->until < count->last_id ? query->until : count->last_id;
    code = sum_up(ca, again, &keys, true, count);
    count->last_id = estimate.last_id;
    return code;
}

enum ca_code ca_count(struct ca *ca, const struct ca_query *query, struct ca_count *count)
{
    return ca_count_keys(ca, query, NULL, count);
}
