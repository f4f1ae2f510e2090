#include "gateway/handlers/follow_tables.h"

#include "common/text.h"
#include "gateway/cluster/gateway.h"
#include "gateway/handlers/follow_stream.h"
#include "protocol/tables/table_sources.h"

struct survey {
    struct http_request *request;
    uint64_t history;
    struct bytes databases, after;
    bool is_served; /* a relay has completed some table in this history */
};

static void survey_close(struct survey *survey)
{
    bytes_close(&survey->databases);
    bytes_close(&survey->after);
}

static bool overlaps(const struct table_source *source, const struct texts *terms)
{
    for (uint32_t i = 0; i < terms->count; i++)
        if (table_source_overlaps(source, terms->at[i]))
            return true;
    return false;
}

static void take_source(struct survey *survey, const struct ca_row *row)
{
    struct http_reply *reply = &survey->request->reply;
    struct table_source source;
    char reason[TABLE_SOURCE_REASON_MAX];
    if (reply->status != 0 || !table_source_parse(SPAN_OF(row->data), &source))
        return;
    survey->is_served |= source.history == survey->history;
    if (!overlaps(&source, &survey->request->params.lists[0]))
        return;
    if (survey->databases.size == 0 || memmem(survey->databases.data, survey->databases.size,
                                              source.database, DATABASE_IDENTITY_SIZE) == NULL)
        bytes_append(&survey->databases, source.database, DATABASE_IDENTITY_SIZE);
    if (!table_source_holds(&source, survey->history))
        return;
    table_source_explain(&source, SPAN_OF(row->key), reason);
    http_reply_error(reply, HTTP_UNAVAILABLE, ERR_NOT_READY,
                     "the log may lack rows of the table with the tag %s: %s", source.tags, reason);
}

static enum ca_code read_sources(struct survey *survey, struct ca *ca)
{
    struct ca_scan scan = {.prefix = TABLE_SOURCE_PREFIX, .limit = 10000};
    for (struct ca_page_info info = {0}; !info.at_end;) {
        struct ca_page *page;
        enum ca_code code = ca_scan(ca, &scan, &page);
        if (code != CA_OK)
            return code;
        for (uint32_t i = 0; i < ca_page_count(page); i++)
            take_source(survey, ca_page_row(page, i));
        ca_page_info(page, &info);
        bytes_assign(&survey->after, SPAN(info.next_key, info.next_key_size));
        scan.after = (const char *)survey->after.data;
        scan.after_size = survey->after.size;
        ca_page_close(page);
    }
    return CA_OK;
}

enum ca_code follow_tables_check(struct http_request *request, struct ca *ca, uint64_t history,
                                 bool *has_tables)
{
    SCOPED(survey) survey = {.request = request, .history = history};
    enum ca_code code = read_sources(&survey, ca);
    /* A gateway that may not read these keys serves what the log has. */
    if (code != CA_OK && strcmp(ca_last_error(ca)->name, err_name(ERR_DENIED)) != 0)
        return code;
    *has_tables = survey.databases.size > 0;
    if (!*has_tables && !survey.is_served && request->gateway->serves_tables)
        http_reply_error(&request->reply, HTTP_UNAVAILABLE, ERR_NOT_READY,
                         "no table is loaded yet; call changeagent.publish, or see the log of "
                         "changeagentd for what keeps the relay from PostgreSQL; only without "
                         "--postgres does it serve what the log has");
    if (*has_tables && request->reply.status == 0)
        machine_cache_wake(&request->gateway->machines);
    follow_stream_set_databases(request, bytes_span(&survey.databases));
    return CA_OK;
}
