/* reads.c - like reads.py, with the C library. */
#include "client/changeagent.h"
#include "tests/bench/libraries/stopwatch.h"

#include <stdlib.h>
#include <string.h>

static bool read_once(struct ca *ca, bool is_scan, const char *key)
{
    char after[1025] = "";
    const struct ca_scan scan = {.prefix = key, .after = after, .limit = 10000};
    for (struct ca_page_info info = {0}; !info.at_end;) {
        struct ca_page *page;
        if ((is_scan ? ca_scan(ca, &scan, &page) : ca_get_key(ca, key, &page)) != CA_OK)
            return false;
        ca_page_info(page, &info);
        info.at_end |= !is_scan;
        snprintf(after, sizeof after, "%s", is_scan ? info.next_key : "");
        ca_page_close(page);
    }
    return true;
}

int main(int argc, const char **argv)
{
    struct ca *ca;
    if (argc != 5 || ca_open(&argv[1], 1, NULL, &ca) != CA_OK ||
        ca_head(ca, &(struct ca_head){0}) != CA_OK)
        return 1;
    const struct stopwatch start = stopwatch_start();
    for (unsigned long left = strtoul(argv[4], NULL, 10); left > 0; left--)
        if (!read_once(ca, strcmp(argv[2], "scan") == 0, argv[3]))
            return 1;
    stopwatch_print(start);
    ca_close(ca);
    return 0;
}
