#include "delivery/rollout/release_lists.h"

#include "client/private.h"

/* Reads all keys that list the release's machines, and adds the machines to the plan. The keys are
 * read as of `point`, or from the current state if `point` is NULL. */
static enum ca_code add_lists(struct ca *ca, const char *prefix, struct ca_point *point,
                              struct release_plan *plan)
{
    char keys[RELEASE_KEY_SIZE], after[RELEASE_KEY_SIZE];
    struct ca_scan scan = {.prefix = keys, .limit = RELEASE_LISTS_MAX};
    release_plan_list_key(prefix, 0, keys);
    keys[strlen(keys) - 1] = '\0';
    for (struct ca_page_info info = {0}; !info.at_end; scan.after = after) {
        struct ca_page *page;
        enum ca_code code =
            point != NULL ? ca_scan_at(ca, &scan, point, &page) : ca_scan(ca, &scan, &page);
        if (code != CA_OK)
            return code;
        for (uint32_t i = 0; i < ca_page_count(page); i++)
            release_roster_add_list(plan, SPAN_OF(ca_page_row(page, i)->data));
        ca_page_info(page, &info);
        scan.after_size = min_u64(info.next_key_size, sizeof after - 1);
        if (scan.after_size > 0)
            memcpy(after, info.next_key, scan.after_size);
        after[scan.after_size] = '\0';
        ca_page_close(page);
    }
    return CA_OK;
}

/* An open release must use the current lists, not older versions from the log, because machines
 * read only the current lists. */
enum ca_code release_lists_read(struct ca *ca, const char *prefix, uint64_t change,
                                struct release_plan *plan)
{
    struct ca_point end = {.id = change};
    if (plan->range_count == 0)
        return CA_OK;
    enum ca_code code =
        add_lists(ca, prefix, release_plan_is_open(plan, plan->history) ? NULL : &end, plan);
    if (code == CA_OK)
        release_roster_unpack(plan);
    else
        plan->machine_count = 0;
    return code == CA_TRUNCATED ? CA_OK : code;
}

enum ca_code release_lists_locate(struct ca *ca, const char *prefix,
                                  const struct release_plan *plan, const char *name,
                                  struct release_place *place)
{
    char key[RELEASE_KEY_SIZE];
    struct ca_page *page = NULL;
    release_plan_list_key(prefix, release_roster_list_of(plan, name), key);
    enum ca_code code = ca_get_key(ca, key, &page);
    if (code == CA_OK &&
        !release_roster_locate(plan, SPAN_OF(ca_page_row(page, 0)->data), name, place))
        code = CA_NOT_FOUND;
    ca_page_close(page);
    return code;
}
