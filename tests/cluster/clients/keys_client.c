/* keys_client.c - uses the C library's functions for keys against real nodes; see c_keys.py.
 *
 * Usage: keys_client SCENARIO ENDPOINT...
 * To have something done to the cluster, a scenario prints a word and reads a line in reply. */
#include "client/changeagent.h"
#include "client/private.h"
#include "common/clock.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WAIT_MS = 60000, KEYS = 100, CURSOR_SIZE = 200 };

static struct ca *ca;

static void require(bool holds, const char *condition, int line)
{
    if (holds)
        return;
    const struct ca_error *error = ca_last_error(ca);
    fprintf(stderr, "keys_client.c:%d: %s; last error: %s %s\n", line, condition, error->name,
            error->detail);
    exit(1);
}

#define REQUIRE(...) require((__VA_ARGS__), #__VA_ARGS__, __LINE__)

static void have_done(const char *action)
{
    char reply[16];
    printf("%s\n", action);
    fflush(stdout);
    REQUIRE(fgets(reply, sizeof reply, stdin) != NULL);
}

static bool error_says(const char *name, const char *words)
{
    const struct ca_error *error = ca_last_error(ca);
    return strcmp(error->name, name) == 0 && strstr(error->detail, words) != NULL;
}

static bool bytes_are(struct ca_bytes bytes, const char *text)
{
    return bytes.size == strlen(text) && memcmp(bytes.data, text, bytes.size) == 0;
}

/* Deletes the key if `value` is NULL. */
static struct ca_result put(const char *key, const char *value)
{
    const struct ca_change change = {
        .key = key, .removes = value == NULL, .data = {value, value != NULL ? strlen(value) : 0}};
    struct ca_result result;
    REQUIRE(ca_put(ca, &change, 1, &result) == CA_OK);
    return result;
}

/* Writes the keys k/0 to k/99 in one put, and returns the id of the last one. */
static uint64_t put_all(size_t value_size)
{
    static const char value[30000];
    char keys[KEYS][16];
    struct ca_change changes[KEYS];
    struct ca_result result;
    for (int i = 0; i < KEYS; i++) {
        snprintf(keys[i], sizeof keys[i], "k/%d", i);
        changes[i] = (struct ca_change){.key = keys[i], .data = {value, value_size}};
    }
    REQUIRE(ca_put(ca, changes, KEYS, &result) == CA_OK);
    return result.last_id;
}

/* ---- a consumer of the prefix k/ ------------------------------------------------------------- */

struct copy {
    struct ca_watch *watch;
    uint64_t ids[KEYS]; /* of each key's newest change; 0: absent */
    uint32_t resets, changes;
    uint64_t synced;
    bool is_synced, stale;
    char cursor[CURSOR_SIZE];
};

static void copy_open(struct copy *copy)
{
    const struct ca_watch_options options = {.prefix = "k/", .cursor = copy->cursor};
    ca_watch_close(copy->watch);
    copy->resets = copy->changes = 0;
    copy->is_synced = false;
    REQUIRE(ca_watch_open(ca, &options, &copy->watch) == CA_OK);
}

static void copy_apply(struct copy *copy, const struct ca_watch_event *event)
{
    copy->is_synced = event->kind == CA_WATCH_SYNCED;
    if (event->kind == CA_WATCH_RESET) {
        *copy = (struct copy){.watch = copy->watch, .resets = copy->resets + 1};
    } else if (event->kind == CA_WATCH_CHANGE) {
        char key[16];
        snprintf(key, sizeof key, "%.*s", (int)event->row->key.size,
                 (const char *)event->row->key.data);
        REQUIRE(strncmp(key, "k/", 2) == 0);
        copy->ids[strtoul(key + 2, NULL, 10) % KEYS] = event->row->removes ? 0 : event->row->id;
        copy->changes++;
    } else {
        REQUIRE(event->id >= copy->synced);
        copy->synced = event->id;
        copy->stale = event->stale;
        snprintf(copy->cursor, sizeof copy->cursor, "%s", event->cursor);
    }
}

static bool copy_has(const struct copy *copy, uint64_t id)
{
    return copy->is_synced && copy->synced >= id;
}

static void copy_take_event(struct copy *copy)
{
    const struct ca_watch_event *event;
    REQUIRE(ca_watch_next(copy->watch, WAIT_MS, &event) == CA_OK);
    copy_apply(copy, event);
}

static void copy_sync(struct copy *copy, uint64_t id)
{
    while (!copy_has(copy, id))
        copy_take_event(copy);
}

/* An event loop that calls ca_watch_next only when ca_poll reports work. */
static void sync_in_event_loop(struct copy *copies, size_t count, uint64_t id)
{
    uint64_t end_ms = clock_now_ms() + WAIT_MS;
    for (size_t done = 0; done < count; done += copy_has(&copies[done], id)) {
        REQUIRE(clock_now_ms() < end_ms);
        if (!copy_has(&copies[done], id) && ca_poll(ca, 0) == 0) {
            poll(&(struct pollfd){.fd = ca_fd(ca), .events = POLLIN}, 1, (int)ca_wait_ms(ca));
            continue;
        }
        for (size_t i = 0; i < count; i++) {
            const struct ca_watch_event *event;
            enum ca_code code;
            while ((code = ca_watch_next(copies[i].watch, 0, &event)) == CA_OK)
                copy_apply(&copies[i], event);
            REQUIRE(code == CA_AGAIN);
        }
    }
}

/* Returns the code with which a watch ends before its first event. */
static enum ca_code watch_failure(const char *prefix, const char *cursor)
{
    const struct ca_watch_options options = {.prefix = prefix, .cursor = cursor};
    const struct ca_watch_event *event;
    struct ca_watch *watch;
    enum ca_code code = ca_watch_open(ca, &options, &watch);
    if (code != CA_OK)
        return code;
    code = ca_watch_next(watch, WAIT_MS, &event);
    REQUIRE(ca_watch_next(watch, 0, &event) == code);
    ca_watch_close(watch);
    return code;
}

/* ---- scenarios on one node ------------------------------------------------------------------- */

static enum ca_code put_keys(const struct ca_key_options *options, const struct ca_change *change)
{
    return ca_put_keys(ca, NULL, NULL, options, change, 1, NULL);
}

static void rejects_bad_puts(void)
{
    const char *header[] = {"changeagent-ttl", "5"};
    const struct ca_key_options ttl = {.ttl_s = 5};
    const struct ca_change change = {.key = "a"};
    REQUIRE(put_keys(&(struct ca_key_options){.ttl_s = 315360001}, &change) == CA_USAGE);
    REQUIRE(put_keys(&ttl, &(struct ca_change){0}) == CA_USAGE);
    REQUIRE(put_keys(&ttl, &(struct ca_change){.key = "a", .removes = true}) == CA_USAGE);
    REQUIRE(put_keys(&ttl, &(struct ca_change){.key = "a", .headers = {header, 1}}) == CA_USAGE);
    const struct ca_expect_prefix empty = {.prefix = ""};
    REQUIRE(put_keys(&(struct ca_key_options){.expect = &empty, .expect_count = 1}, &change) ==
            CA_USAGE);
}

static void rejects_bad_reads(void)
{
    char too_long[1026] = {0};
    struct ca_page *page;
    struct ca_follow *follow;
    struct ca_count count;
    memset(too_long, 'x', 1025);
    REQUIRE(watch_failure(too_long, NULL) == CA_USAGE && error_says("E_BAD_REQUEST", "1024"));
    REQUIRE(watch_failure("\xff", NULL) == CA_USAGE && error_says("E_BAD_REQUEST", "UTF-8"));
    REQUIRE(watch_failure("k/", "12") == CA_USAGE && error_says("E_BAD_REQUEST", "cursor"));
    REQUIRE(ca_history(ca, &(struct ca_history){0}, &page) == CA_USAGE);
    REQUIRE(ca_get_key_at(ca, "a", &(struct ca_point){.id = 1, .time = 1}, &page) == CA_USAGE);
    const struct ca_key_filter both = {.key = "a", .prefix = "a"};
    REQUIRE(ca_list_keys(ca, &(struct ca_query){0}, &both, &page) == CA_USAGE);
    REQUIRE(ca_count_keys(ca, &(struct ca_query){0}, &both, &count) == CA_USAGE);
    REQUIRE(ca_follow_open_keys(ca, &(struct ca_follow_options){0}, &both, &follow) == CA_USAGE);
}

static void prefix_conditions(void)
{
    uint64_t first = put("p/a", "1").id, second = put("p/b", "1").id;
    const struct ca_expect same_key = {.key = "p/a", .id = first};
    const struct ca_put_options options = {.expect = &same_key, .expect_count = 1};
    struct ca_expect_prefix unchanged = {.prefix = "p/", .id = first};
    const struct ca_key_options keys = {.expect = &unchanged, .expect_count = 1};
    const struct ca_change change = {.key = "p/a"};
    struct ca_result result;
    REQUIRE(ca_put_keys(ca, NULL, &options, &keys, &change, 1, &result) == CA_CONFLICT);
    REQUIRE(result.error.unmet == 2 && result.error.current == second);
    unchanged.id = second;
    REQUIRE(ca_put_begin_keys(ca, NULL, &options, &keys, &change, 1, NULL, NULL) == CA_OK);
    while (ca_next(ca, &result) == CA_AGAIN)
        ca_poll(ca, 1000);
    REQUIRE(result.error.code == CA_OK);
}

static void expiry(void)
{
    const char *header[] = {"color", "red"};
    const struct ca_change changes[] = {{.key = "k/1", .headers = {header, 1}},
                                        {.key = "k/2", .removes = true}};
    const struct ca_put_options options = {.deadline_ms = 50000};
    const struct ca_key_options ttl = {.ttl_s = 1};
    struct ca_result result;
    struct ca_page *page;
    struct ca_bytes name, value;
    struct copy copy = {0};
    REQUIRE(ca_put_keys(ca, NULL, &options, &ttl, changes, 2, &result) == CA_OK);
    REQUIRE(ca_get(ca, result.id, &page) == CA_OK);
    struct ca_bytes headers = ca_page_row(page, 0)->headers;
    REQUIRE(ca_header_next(&headers, &name, &value) && bytes_are(value, "red"));
    REQUIRE(ca_header_next(&headers, &name, &value) && bytes_are(value, "1"));
    ca_page_close(page);
    copy_open(&copy);
    copy_sync(&copy, result.last_id + 1);
    REQUIRE(copy.ids[1] == 0 && ca_get_key(ca, "k/1", &page) == CA_NOT_FOUND);
}

static void puts_and_bad_input(void)
{
    struct ca_head head;
    rejects_bad_puts();
    rejects_bad_reads();
    REQUIRE(ca_head(ca, &head) == CA_OK && head.id == 0);
    prefix_conditions();
    expiry();
}

static bool value_at_is(const char *key, struct ca_point at, const char *value)
{
    struct ca_page *page;
    enum ca_code code = ca_get_key_at(ca, key, &at, &page);
    bool is_equal = value == NULL ? code == CA_NOT_FOUND && page == NULL
                                  : code == CA_OK && bytes_are(ca_page_row(page, 0)->data, value);
    ca_page_close(page);
    return is_equal;
}

static void history_has(const char *key, const uint64_t *ids, uint32_t count)
{
    struct ca_history query = {.key = key, .limit = 2};
    struct ca_page_info info = {0};
    uint32_t found = 0;
    for (struct ca_page *page; !info.at_end; query.before = info.next_before) {
        REQUIRE(ca_history(ca, &query, &page) == CA_OK);
        for (uint32_t i = 0; i < ca_page_count(page); i++, found++)
            REQUIRE(found < count && ca_page_row(page, i)->id == ids[found]);
        ca_page_info(page, &info);
        ca_page_close(page);
    }
    REQUIRE(found == count);
}

/* Deletes a key after each page, which later pages must not show. */
static uint32_t count_keys_at(struct ca_point *at)
{
    char after[16] = "";
    const struct ca_scan scan = {.prefix = "k/", .after = after, .limit = 30};
    struct ca_page_info info = {0};
    uint32_t found = 0;
    for (struct ca_page *page; !info.at_end; ca_page_close(page)) {
        REQUIRE(ca_scan_at(ca, &scan, at, &page) == CA_OK);
        found += ca_page_count(page);
        ca_page_info(page, &info);
        snprintf(after, sizeof after, "%s", info.next_key);
        put("k/99", NULL);
    }
    return found;
}

static void past(void)
{
    struct ca_result one = put("a", "one"), two = put("a", "two"), gone = put("a", NULL);
    struct ca_page *page;
    history_has("a", (uint64_t[]){gone.id, two.id, one.id}, 3);
    history_has("never", NULL, 0);
    REQUIRE(value_at_is("a", (struct ca_point){0}, NULL));
    REQUIRE(value_at_is("a", (struct ca_point){.id = one.id}, "one"));
    REQUIRE(value_at_is("a", (struct ca_point){.id = gone.id}, NULL));
    REQUIRE(ca_get_key_at(ca, "a", &(struct ca_point){.id = 1000}, &page) == CA_REFUSED);
    REQUIRE(error_says("E_AHEAD", ""));
    uint64_t last_id = put_all(1);
    struct ca_point at = {.time = UINT64_MAX};
    REQUIRE(count_keys_at(&at) == KEYS && at.id == last_id && at.time == 0);
    at.history[0] = 'x';
    REQUIRE(ca_get_key_at(ca, "k/1", &at, &page) == CA_REFUSED && page == NULL);
    REQUIRE(error_says("E_HISTORY", "restored"));
    have_done("trim");
    REQUIRE(ca_get_key_at(ca, "a", &(struct ca_point){.id = one.id}, &page) == CA_TRUNCATED);
    REQUIRE(ca_last_error(ca)->earliest_id >= last_id);
}

static void filters(void)
{
    const struct ca_key_filter key = {.key = "f/a"}, prefix = {.prefix = "f/"};
    const struct ca_query all = {0};
    const struct ca_row *row;
    struct ca_follow *follow;
    struct ca_page *page;
    struct ca_count count;
    put("f/a", "1");
    put("other", "2");
    uint64_t last_id = put("f/ab", "3").id;
    REQUIRE(ca_list_keys(ca, &all, &key, &page) == CA_OK && ca_page_count(page) == 1);
    ca_page_close(page);
    REQUIRE(ca_count_keys(ca, &all, &prefix, &count) == CA_OK && count.count == 2);
    const struct ca_follow_options options = {.since = last_id - 2};
    REQUIRE(ca_follow_open_keys(ca, &options, &prefix, &follow) == CA_OK);
    REQUIRE(ca_follow_next(follow, WAIT_MS, &row) == CA_OK && row->id == last_id);
    REQUIRE(ca_follow_next(follow, 100, &row) == CA_AGAIN);
    put("other", "4");
    last_id = put("f/c", "5").id;
    REQUIRE(ca_follow_next(follow, WAIT_MS, &row) == CA_OK && row->id == last_id);
    ca_follow_close(follow);
}

static void single_steps(uint64_t id)
{
    struct watch_step step = {.prefix = "k/", .limit = 30};
    uint32_t resets = 0, changes = 0;
    for (struct ca_page *page; !step.synced; ca_page_close(page)) {
        REQUIRE(watch_step(ca, &step, &page) == CA_OK && ca_page_count(page) <= 30);
        resets += step.reset;
        changes += ca_page_count(page);
    }
    REQUIRE(resets == 1 && changes == KEYS && step.id == id && step.resume_size == 0);
}

/* The pages arrive while the handle is busy with puts. A poll that ends meanwhile adds a group. */
static void pushed_pages_form_one_group(struct copy *copy)
{
    const struct ca_watch_event *event;
    struct ca_head head;
    uint64_t id = 0;
    uint32_t groups = 0;
    REQUIRE(ca_watch_next(copy->watch, 0, &event) != CA_REFUSED); /* starts the poll */
    copy->changes = 0;
    for (int i = 0; i < 10; i++)
        id = put("k/7", "x").id;
    REQUIRE(ca_head(ca, &head) == CA_OK);
    for (; !copy_has(copy, id); groups += copy->is_synced)
        copy_take_event(copy);
    REQUIRE(copy->changes == 10 && copy->ids[7] == id && groups <= 2);
}

static void watches(void)
{
    struct copy copies[2] = {0}, *copy = &copies[0];
    uint64_t id = put_all(30000); /* several pages */
    single_steps(id);
    copy_open(&copies[0]);
    copy_open(&copies[1]);
    sync_in_event_loop(copies, 2, id);
    REQUIRE(copy->resets == 1 && copy->changes == KEYS && copy->ids[KEYS - 1] == id);
    put("other", "x");
    id = put("k/7", "x").id;
    sync_in_event_loop(copies, 2, id);
    REQUIRE(copies[0].ids[7] == id && copies[1].ids[7] == id);
    pushed_pages_form_one_group(copy);

    ca_watch_close(copy->watch);
    copy->watch = NULL;
    put("k/8", NULL);
    id = put("k/9", "x").id;
    have_done("trim");
    copy_open(copy);
    copy_sync(copy, id);
    REQUIRE(copy->resets == 0 && copy->changes == 2 && copy->ids[8] == 0 && copy->ids[9] == id);

    copy->cursor[4] = copy->cursor[4] == '0' ? '1' : '0';
    REQUIRE(watch_failure("k/", copy->cursor) == CA_REFUSED && error_says("E_HISTORY", "cluster"));
}

/* ---- scenarios with failures ----------------------------------------------------------------- */

static void restore(void)
{
    struct copy copy = {0};
    uint64_t kept = put("k/1", "x").id;
    have_done("backup");
    put("k/2", "x");
    copy_open(&copy);
    copy_sync(&copy, put("k/3", "x").id);
    have_done("restore");
    while (copy.resets < 2 || !copy.is_synced)
        copy_take_event(&copy);
    REQUIRE(copy.synced == kept && copy.ids[1] == kept && copy.ids[2] == 0);
    struct ca_page *page;
    REQUIRE(ca_get_key(ca, "k/2", &page) == CA_NOT_FOUND);
}

/* Each node is killed once, so one of them is the node of the watch. */
static void kills(void)
{
    struct copy copy = {0};
    copy_open(&copy);
    for (int i = 0; i < 3; i++) {
        const struct ca_watch_event *event;
        if (ca_watch_next(copy.watch, 0, &event) == CA_OK) /* starts a long poll */
            copy_apply(&copy, event);
        have_done("kill the next");
        uint64_t id = put("k/1", "x").id;
        copy_sync(&copy, id);
        REQUIRE(copy.ids[1] == id && copy.resets == 1);
    }
    have_done("leave one");
    for (uint64_t end_ms = clock_now_ms() + WAIT_MS; !copy.stale; copy_open(&copy)) {
        REQUIRE(clock_now_ms() < end_ms);
        copy_sync(&copy, 0);
        poll(NULL, 0, 50);
    }
}

static const struct scenario {
    const char *name;
    void (*run)(void);
} scenarios[] = {
    {"puts", puts_and_bad_input}, {"past", past},       {"filters", filters},
    {"watches", watches},         {"restore", restore}, {"kills", kills},
};

int main(int argc, const char **argv)
{
    const struct ca_options options = {.timeout_ms = WAIT_MS};
    if (argc < 3 || ca_open(argv + 2, (size_t)argc - 2, &options, &ca) != CA_OK)
        return 2;
    const struct scenario *end = scenarios + sizeof scenarios / sizeof *scenarios;
    const struct scenario *scenario = scenarios;
    while (scenario < end && strcmp(scenario->name, argv[1]) != 0)
        scenario++;
    REQUIRE(scenario < end);
    scenario->run();
    ca_close(ca); /* also closes the watches that are still open */
    return 0;
}
