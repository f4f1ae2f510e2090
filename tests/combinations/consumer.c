/* consumer.c - the consumer for the C library. It takes the flags of `changeagent follow`, and
 * README.md describes its output. With --watch PREFIX it is a watcher. Keys, tags and data of the
 * test need no escaping in JSON. */
#include "client/changeagent.h"
#include "client/checkpoint.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { IDLE_MS = 250, LIST_MAX = 8 };

struct arguments {
    const char *endpoints[LIST_MAX], *tags[LIST_MAX];
    size_t endpoint_count;
    const char *credentials, *key, *prefix, *watch;
    bool checkpoint;
    struct ca_follow_options follow;
};

static volatile sig_atomic_t is_stopped;

static void on_signal(int number)
{
    is_stopped = number;
}

static void parse_value(struct arguments *arguments, const char *flag, char *value)
{
    struct ca_follow_options *follow = &arguments->follow;
    if (strcmp(flag, "--endpoints") == 0)
        while (value != NULL && arguments->endpoint_count < LIST_MAX)
            arguments->endpoints[arguments->endpoint_count++] = strsep(&value, ",");
    else if (strcmp(flag, "--credentials") == 0)
        arguments->credentials = value;
    else if (strcmp(flag, "--tag") == 0 && follow->tag_count < LIST_MAX)
        arguments->tags[follow->tag_count++] = value;
    else if (strcmp(flag, "--since") == 0)
        follow->since = strtoull(value, NULL, 10);
    else if (strcmp(flag, "--cursor") == 0)
        follow->cursor = value;
    else if (strcmp(flag, "--consumer") == 0)
        follow->consumer = value;
    else if (strcmp(flag, "--key") == 0)
        arguments->key = value;
    else if (strcmp(flag, "--prefix") == 0)
        arguments->prefix = value;
    else if (strcmp(flag, "--watch") == 0)
        arguments->watch = value;
    else
        abort();
}

static void parse(struct arguments *arguments, char **words)
{
    arguments->follow.tags = arguments->tags;
    while (*words != NULL) {
        const char *flag = *words++;
        if (strcmp(flag, "--now") == 0)
            arguments->follow.now = true;
        else if (strcmp(flag, "--checkpoint") == 0)
            arguments->checkpoint = true;
        else if (strcmp(flag, "--oldest") == 0)
            arguments->follow.since = CA_SINCE_OLDEST;
        else if (*words != NULL)
            parse_value(arguments, flag, *words++);
        else
            abort();
    }
}

static void print_string(const char *before, struct ca_bytes bytes)
{
    printf("%s\"%.*s\"", before, (int)bytes.size, bytes.size > 0 ? (const char *)bytes.data : "");
}

static void print_change(const struct ca_row *row, const char *cursor)
{
    printf("{\"id\":%" PRIu64 ",\"delete\":%d,\"cursor\":\"%s\"", row->id, row->removes, cursor);
    print_string(",\"key\":", row->key);
    print_string(",\"data\":", row->data);
    printf(",\"tags\":[");
    for (uint32_t i = 0; i < row->tag_count; i++)
        print_string(i > 0 ? "," : "", row->tags[i]);
    printf("]}\n");
}

/* Returns the code that ended the follower, or CA_OK after SIGTERM. */
static enum ca_code print_all(struct ca_follow *follow)
{
    char printed[256] = "";
    for (uint32_t wait_ms = 1; !is_stopped; wait_ms++) {
        /* The first waits are short, so that the cursor is examined while the follower starts. */
        const struct ca_row *row;
        enum ca_code code = ca_follow_next(follow, printed[0] != '\0' ? IDLE_MS : wait_ms, &row);
        const char *cursor = ca_follow_cursor(follow);
        if (code == CA_OK)
            print_change(row, cursor);
        else if (code == CA_RESET)
            printf("{\"reset\":%" PRIu64 "}\n", ca_follow_id(follow));
        else if (code != CA_AGAIN)
            return code;
        else if (cursor[0] != '\0' && strcmp(cursor, printed) != 0)
            printf("{\"cursor\":\"%s\"}\n", cursor);
        snprintf(printed, sizeof printed, "%s", cursor);
        if (fflush(stdout) != 0)
            abort();
    }
    return CA_OK;
}

static enum ca_code print_events(struct ca_watch *watch)
{
    while (!is_stopped) {
        const struct ca_watch_event *event;
        enum ca_code code = ca_watch_next(watch, IDLE_MS, &event);
        if (code == CA_AGAIN)
            continue;
        if (code != CA_OK)
            return code;
        if (event->kind == CA_WATCH_RESET)
            printf("{\"reset\":true}\n");
        else if (event->kind == CA_WATCH_CHANGE)
            print_change(event->row, "");
        else
            printf("{\"synced\":%" PRIu64 ",\"cursor\":\"%s\"}\n", event->id, event->cursor);
        if (fflush(stdout) != 0)
            abort();
    }
    return CA_OK;
}

static enum ca_code run(struct ca *ca, const struct arguments *given)
{
    struct ca_follow *follow;
    enum ca_code code;
    if (given->watch != NULL) {
        const struct ca_watch_options options = {.prefix = given->watch,
                                                 .cursor = given->follow.cursor};
        struct ca_watch *watch;
        code = ca_watch_open(ca, &options, &watch);
        return code == CA_OK ? print_events(watch) : code;
    }
    if (given->key != NULL || given->prefix != NULL) {
        const struct ca_key_filter filter = {.key = given->key, .prefix = given->prefix};
        code = ca_follow_open_keys(ca, &given->follow, &filter, &follow);
        return code == CA_OK ? print_all(follow) : code;
    }
    code = (given->checkpoint ? ca_follow_state : ca_follow_open)(ca, &given->follow, &follow);
    return code == CA_OK ? print_all(follow) : code;
}

static void print_log(void *owner, const char *line)
{
    fprintf(owner, "%s\n", line);
}

int main(int count, char **words)
{
    struct arguments given = {0};
    const struct ca_options options = {.log = print_log, .log_owner = stderr};
    struct ca *ca;
    if (count < 2 || signal(SIGTERM, on_signal) == SIG_ERR)
        return 2;
    parse(&given, words + 1);
    enum ca_code code = given.credentials == NULL
                            ? ca_open(given.endpoints, given.endpoint_count, &options, &ca)
                            : ca_open_credentials(given.endpoints, given.endpoint_count,
                                                  given.credentials, &options, &ca);
    if (code != CA_OK)
        return 2;
    code = run(ca, &given);
    if (code != CA_OK)
        fprintf(stderr, "%s: %s fork_id=%" PRIu64 "\n", ca_last_error(ca)->name,
                ca_last_error(ca)->detail, ca_last_error(ca)->fork_id);
    ca_close(ca);
    return code == CA_OK ? 0 : 1;
}
