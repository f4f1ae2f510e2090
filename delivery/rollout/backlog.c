#include "delivery/rollout/backlog.h"

#include "client/private.h"
#include "common/clock.h"
#include "common/text.h"
#include "protocol/log/cursor.h"
#include "protocol/log/filter.h"
#include "protocol/tables/relay_reports.h"

/* Returns the prefix of a watcher, or all tags of a follower with their NULs. */
static struct span filter_of(const struct ca_consumer_info *info)
{
    const char *end = info->tags;
    if (info->prefix != NULL)
        return SPAN_TEXT(info->prefix);
    while (*end != '\0')
        end += strlen(end) + 1;
    return SPAN(info->tags, (size_t)(end - info->tags));
}

static struct backlog count_changes(const struct backlog_reader *reader,
                                    const struct ca_consumer_info *info)
{
    const char *tags[FILTER_TAG_MAX], *tag = info->prefix == NULL ? info->tags : "";
    struct ca_query query = {
        .since = info->position, .limit = BACKLOG_COUNT_MAX, .tags = tags, .headers_only = true};
    struct ca_page_info page_info = {0};
    char cursor[CURSOR_TEXT_MAX];
    for (; *tag != '\0' && query.tag_count < FILTER_TAG_MAX; tag += strlen(tag) + 1)
        tags[query.tag_count++] = tag;
    while (clock_now_ms() < reader->deadline_ms) {
        struct ca_page *page;
        if (reads_list(reader->ca, &query, &(struct ca_key_filter){.prefix = info->prefix},
                       info->is_copy ? LIST_FOR_COPY : LIST_PLAIN, &page) != CA_OK)
            break;
        ca_page_info(page, &page_info);
        uint32_t count = ca_page_count(page);
        uint64_t now_ns = ca_log_time(reader->ca),
                 ts = count > 0 ? ca_page_row(page, 0)->ts : now_ns;
        span_to_string(cursor, sizeof cursor, SPAN_TEXT(page_info.next));
        ca_page_close(page);
        if (count > 0 || page_info.at_end)
            return (struct backlog){true, !page_info.at_end, count,
                                    sub_or_zero(now_ns, ts) / 1000000000};
        query.since = 0;
        query.cursor = cursor;
    }
    return (struct backlog){0};
}

struct backlog backlog_read(struct backlog_reader *reader, const struct ca_consumer_info *info)
{
    const struct ca_consumer_info *last = reader->last;
    if (info->state == CA_CONSUMER_HAS || relay_reports_has_prefix(info->prefix))
        return (struct backlog){.is_known = true};
    if ((info->prefix == NULL && info->tags == NULL) || info->is_before_fork ||
        info->is_incomplete || info->is_rejected)
        return (struct backlog){0};
    if (last == NULL || last->position != info->position || last->is_copy != info->is_copy ||
        (last->prefix == NULL) != (info->prefix == NULL) ||
        !span_equal(filter_of(last), filter_of(info)))
        reader->backlog = count_changes(reader, info);
    reader->last = info;
    return reader->backlog;
}
