#include "gateway/cluster/cluster_access.h"

#include "common/log.h"
#include "protocol/log/certificate.h"

void cluster_access_log(void *owner, const char *line)
{
    log_info("client", kv_text("line", line));
}

enum ca_code cluster_access_open(const struct cluster_access *access, const struct ca_options *base,
                                 int only, const char *endpoint, struct ca **ca)
{
    struct ca_options options = *base;
    if (options.log == NULL)
        options.log = cluster_access_log;
    if (endpoint != NULL)
        return client_config_open_endpoint(&access->config, endpoint, &options, ca);
    return only >= 0 ? client_config_open_one(&access->config, (uint32_t)only, &options, ca)
                     : client_config_open(&access->config, &options, ca);
}

uint64_t cluster_access_until_s(const struct cluster_access *access)
{
    return client_config_until_s(&access->config);
}

void cluster_access_change(const struct ca_row *row, struct change *change)
{
    *change = (struct change){
        .type = row->type,
        .has_key = row->has_key,
        .removes = row->removes,
        .key = SPAN_OF(row->key),
        .ctype = SPAN_OF(row->ctype),
        .data = SPAN_OF(row->data),
        .headers = SPAN_OF(row->headers),
        .writer = SPAN_OF(row->writer),
        .unchecked = row->unchecked,
        .size = row->data_size,
    };
    for (uint32_t i = 0; i < row->tag_count && i < TEXTS_MAX; i++)
        change->tags.at[change->tags.count++] = SPAN_OF(row->tags[i]);
}
