#include "cmd/changeagent/keys/differences.h"

enum { PAGE_ROWS = 10000 };

static struct span span_of(struct ca_bytes bytes)
{
    return SPAN(bytes.data, bytes.size);
}

static bool has_same_tags(const struct ca_row *one, const struct ca_row *other)
{
    if (one->tag_count != other->tag_count)
        return false;
    for (uint32_t i = 0; i < one->tag_count; i++)
        if (!span_equal(span_of(one->tags[i]), span_of(other->tags[i])))
            return false;
    return true;
}

unsigned differences_compare(const struct ca_row *from, const struct ca_row *to)
{
    if (from == NULL || to == NULL)
        return DIFFERENCE_DATA;
    return (span_equal(span_of(from->data), span_of(to->data)) ? 0U : DIFFERENCE_DATA) |
           (from->type == to->type ? 0U : DIFFERENCE_TYPE) |
           (span_equal(span_of(from->ctype), span_of(to->ctype)) ? 0U : DIFFERENCE_CTYPE) |
           (has_same_tags(from, to) ? 0U : DIFFERENCE_TAGS) |
           (span_equal(span_of(from->headers), span_of(to->headers)) ? 0U : DIFFERENCE_HEADERS);
}

enum ca_code differences_peek(const struct differences *differences, struct differences_side *side,
                              const struct ca_row **row)
{
    while (side->page == NULL || side->next == ca_page_count(side->page)) {
        struct ca_page_info info = {0};
        struct ca_page *page;
        if (side->page != NULL)
            ca_page_info(side->page, &info);
        if (info.at_end)
            break;
        const struct ca_scan scan = {.prefix = differences->prefix,
                                     .after = info.next_key,
                                     .after_size = info.next_key_size,
                                     .limit = PAGE_ROWS};
        enum ca_code code = ca_scan_at(differences->ca, &scan, &side->point, &page);
        if (code != CA_OK)
            return code;
        ca_page_close(side->page);
        side->page = page;
        side->next = 0;
    }
    *row = ca_page_row(side->page, side->next);
    return CA_OK;
}

enum ca_code differences_find_head(struct ca *ca, struct ca_point *point)
{
    struct ca_head head;
    enum ca_code code = ca_head(ca, &head);
    if (code == CA_OK)
        *point = (struct ca_point){.id = head.id};
    return code;
}

enum ca_code differences_next(struct differences *differences, struct difference *difference)
{
    for (;;) {
        const struct ca_row *from, *to;
        enum ca_code code = differences_peek(differences, &differences->from, &from);
        if (code != CA_OK)
            return code;
        /* Both points must be in one history. */
        memcpy(differences->to.point.history, differences->from.point.history,
               sizeof differences->to.point.history);
        code = differences_peek(differences, &differences->to, &to);
        if (code != CA_OK)
            return code;
        if (from == NULL && to == NULL)
            return CA_AGAIN;
        int order = from == NULL ? 1
                    : to == NULL ? -1
                                 : span_compare(span_of(from->key), span_of(to->key));
        differences->from.next += order <= 0;
        differences->to.next += order >= 0;
        *difference = (struct difference){.key = span_of(order <= 0 ? from->key : to->key),
                                          .from = order <= 0 ? from : NULL,
                                          .to = order >= 0 ? to : NULL};
        difference->parts = differences_compare(difference->from, difference->to);
        if (difference->parts != 0)
            return CA_OK;
    }
}

void differences_close(struct differences *differences)
{
    ca_page_close(differences->from.page);
    ca_page_close(differences->to.page);
    differences->from.page = differences->to.page = NULL;
}
