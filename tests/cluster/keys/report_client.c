/* report_client.c - a named watch that consumer_reports.py drives, one command for each line:
 *
 *   next ID    waits for a synced event with at least this id
 *   ack, fail REASON, flush, off
 *   live ID    fails with this live state
 *   status FLAGS DETAIL
 *   poll S     only calls ca_poll for this long
 *   heard NAME fails unless this is the first name that the node has heard
 *
 * It answers each with a line, which is "ok" or the name of the error.
 *
 * Usage: report_client ENDPOINT NAME PREFIX HOLD_S [EXPIRE_S]; the last one also announces */
#include "client/operate.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { PATIENCE_MS = 60000 };

static enum ca_code wait_for_state(struct ca_watch *watch, uint64_t id)
{
    const struct ca_watch_event *event;
    for (;;) {
        enum ca_code code = ca_watch_next(watch, PATIENCE_MS, &event);
        if (code != CA_OK || (event->kind == CA_WATCH_SYNCED && event->id >= id))
            return code;
    }
}

static enum ca_code poll_for(struct ca *ca, long seconds)
{
    for (time_t end = time(NULL) + seconds; time(NULL) < end;)
        ca_poll(ca, 100);
    return CA_OK;
}

static enum ca_code check_heard(struct ca *ca, const char *name)
{
    struct ca_presence_page page;
    enum ca_code code = ca_presence_page(ca, 0, NULL, &page);
    if (code == CA_OK && (page.count == 0 || strcmp(page.at[0].name, name) != 0))
        code = CA_NOT_FOUND;
    ca_presence_page_close(&page);
    return code;
}

static enum ca_code run(struct ca *ca, struct ca_watch *watch, const char *line)
{
    if (strncmp(line, "poll ", 5) == 0)
        return poll_for(ca, strtol(line + 5, NULL, 10));
    if (strncmp(line, "heard ", 6) == 0)
        return check_heard(ca, line + 6);
    if (strncmp(line, "next ", 5) == 0)
        return wait_for_state(watch, strtoull(line + 5, NULL, 10));
    if (strcmp(line, "flush") == 0)
        return ca_watch_flush(watch, PATIENCE_MS);
    if (strcmp(line, "off") == 0)
        return ca_watch_sign_off(watch, PATIENCE_MS);
    if (strcmp(line, "ack") == 0)
        ca_watch_ack(watch);
    else if (strncmp(line, "status ", 7) == 0)
        ca_watch_set_status(watch, strtoull(line + 7, NULL, 10), strchr(line + 7, ' ') + 1);
    else if (strncmp(line, "live ", 5) == 0)
        ca_watch_fail_live(watch, "reload", strtoull(line + 5, NULL, 10));
    else
        ca_watch_fail(watch, line + strlen("fail "));
    return CA_OK;
}

int main(int argc, char **argv)
{
    struct ca *ca;
    struct ca_watch *watch;
    char line[1024];
    if (argc < 5 || ca_open((const char *[]){argv[1]}, 1, NULL, &ca) != CA_OK)
        return 2;
    const struct ca_watch_options options = {
        .consumer = argv[2],
        .prefix = argv[3],
        .hold_s = (uint32_t)strtoul(argv[4], NULL, 10),
        .announce = argc > 5,
        .expire_s = argc > 5 ? (uint32_t)strtoul(argv[5], NULL, 10) : 0};
    if (ca_watch_open(ca, &options, &watch) != CA_OK)
        return 2;
    while (fgets(line, sizeof line, stdin) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        puts(run(ca, watch, line) == CA_OK ? "ok" : ca_last_error(ca)->name);
        fflush(stdout);
    }
    ca_watch_close(watch);
    ca_close(ca);
    return 0;
}
