#include "cmd/changeagent/point.h"

#include "client/operate.h"
#include "common/clock.h"
#include "common/text.h"

/* Returns the current time from the local clock, or from the cluster's clock if the two differ by
 * more than 2 s. If the cluster does not answer, uses the local clock; the command's own request
 * will then report the failure. */
static uint64_t present_ns(const struct args *args)
{
    enum { TIMEOUT_MS = 5000 };
    struct args briefly = *args;
    struct ca_head head;
    struct ca *ca;
    briefly.timeout_ms = args->timeout_ms > 0 ? min_u64(args->timeout_ms, TIMEOUT_MS) : TIMEOUT_MS;
    if (args_open(&briefly, NULL, &ca) != CA_OK)
        return clock_wall_ns(NULL);
    bool has_answered = ca_head(ca, &head) == CA_OK;
    uint64_t local_ns = clock_wall_ns(NULL), cluster_ns = has_answered ? ca_log_time(ca) : local_ns;
    ca_close(ca);
    return time_present_ns(local_ns, cluster_ns);
}

bool point_parse_time(const struct args *args, const char *text, uint64_t *ns,
                      char wrong[TIME_PARSE_WRONG_MAX])
{
    uint64_t now_ns = time_is_relative(text) ? present_ns(args) : clock_wall_ns(NULL);
    return time_parse(text, now_ns, ns, wrong);
}

bool point_read(const struct args *args, const char *flag, const char *text, struct ca_point *point)
{
    char wrong[TIME_PARSE_WRONG_MAX] = "the number is too large for a change id";
    if (text == NULL)
        return true;
    bool is_id = text[strspn(text, "0123456789")] == '\0';
    if (is_id ? parse_u64(SPAN_TEXT(text), &point->id)
              : point_parse_time(args, text, &point->time, wrong))
        return true;
    return ARGS_REJECT(args, "%s takes the id of a change or a time, not '%s': %s", flag, text,
                       wrong);
}

int point_resolve(struct ca *ca, struct ca_point *point)
{
    struct ca_query query = {.since_time = point->time, .limit = 1, .headers_only = true};
    char cursor[256];
    while (point->time != 0) {
        struct ca_page_info info;
        struct ca_page *page;
        if (ca_list(ca, &query, &page) != CA_OK)
            return args_fail(ca_last_error(ca));
        ca_page_info(page, &info);
        if (ca_page_count(page) > 0)
            *point = (struct ca_point){.id = ca_page_row(page, 0)->id - 1};
        else if (info.at_end)
            *point = (struct ca_point){.id = info.last_id};
        span_to_string(cursor, sizeof cursor, SPAN_TEXT(info.next));
        query.cursor = cursor;
        ca_page_close(page);
    }
    return EXIT_OK;
}

int point_find_id(struct ca *ca, const struct args *args, const char *flag, const char *text,
                  uint64_t *id)
{
    struct ca_point point = {0};
    int exit = point_read(args, flag, text, &point) ? point_resolve(ca, &point) : EXIT_USAGE;
    if (exit == EXIT_OK && text != NULL)
        *id = point.id;
    return exit;
}
