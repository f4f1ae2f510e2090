#include "delivery/rollout/consumer_list.h"

static void add_page(struct consumer_list *list, const struct ca_consumer_page *page)
{
    uint32_t count = list->all.count;
    struct ca_consumer_info *at = bytes_resize(list->all.at, count + page->count + 1, sizeof *at);
    memcpy(at + count, page->at, page->count * sizeof *at);
    list->all = *page;
    list->all.at = at;
    list->all.count += count;
    bytes_append(&list->pages, page, sizeof *page);
}

enum ca_code consumer_list_read(struct consumer_list *list, struct ca *ca, const char *pattern,
                                uint64_t change)
{
    struct ca_consumer_query query = {.pattern = pattern, .change = change};
    for (;;) {
        struct ca_consumer_page page;
        enum ca_code code = ca_consumer_page(ca, &query, &page);
        if (code != CA_OK)
            return code;
        add_page(list, &page);
        if (page.at_end || page.count == 0)
            return CA_OK;
        query.after = page.at[page.count - 1].name;
    }
}

void consumer_list_close(struct consumer_list *list)
{
    struct ca_consumer_page *pages = (void *)list->pages.data;
    for (size_t i = 0; i < list->pages.size / sizeof *pages; i++)
        ca_consumer_page_close(&pages[i]);
    bytes_close(&list->pages);
    bytes_free(list->all.at);
    *list = (struct consumer_list){0};
}

void consumer_list_write_details(struct json_out *json, const struct ca_consumer_info *info)
{
    if (info->live > 0)
        json_out_number(json, "live", info->live);
    if (info->expire_s > 0)
        json_out_number(json, "expire_s", info->expire_s);
    if (info->is_starting)
        json_out_flag(json, "starting", true);
    if (info->is_rejected)
        json_out_flag(json, "rejected", true);
    if (info->flags != 0)
        json_out_number(json, "flags", info->flags);
    if (info->detail != NULL)
        json_out_string(json, "detail", info->detail);
}
