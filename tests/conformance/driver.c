/* driver.c - the driver of the C library. `run` explains the commands. */
#include "client/checkpoint.h"
#include "common/clock.h"
#include "common/hash.h"
#include "tests/conformance/driver_values.h"

enum { DATA_LIMIT = 2 << 20, TOKENS_MAX = 4096 };

struct driver {
    struct ca *ca;
    struct ca_follow *follow;
    struct sha256_state digest;         /* of what `digest` took from the follower */
    struct ca_token tokens[TOKENS_MAX]; /* of the first rows of `take`, over all followers */
    uint32_t token_count;
};

typedef enum ca_code command(struct driver *driver, const json_t *in, json_t *out);

/* ---- writing --------------------------------------------------------------------------------- */

static void print_log(void *owner, const char *line)
{
    fprintf(stderr, "%s\n", line);
}

static enum ca_code open_client(struct driver *driver, const json_t *in, json_t *out)
{
    const char *endpoints[TEXTS_LIMIT], *keys[TEXTS_LIMIT] = {0};
    uint32_t count = texts(in, "endpoints", endpoints);
    texts(in, "keys", keys);
    struct ca_options options = {.log = print_log,
                                 .timeout_ms = (uint32_t)number(in, "timeout_ms"),
                                 .server_key = keys[0],
                                 .public_key = keys[1],
                                 .secret_key = keys[2]};
    if (text(in, "credentials") == NULL)
        return ca_open(endpoints, count, &options, &driver->ca);
    return ca_open_credentials(endpoints, count, text(in, "credentials"), &options, &driver->ca);
}

static enum ca_code close_client(struct driver *driver, const json_t *in, json_t *out)
{
    ca_close(driver->ca);
    driver->ca = NULL;
    driver->follow = NULL;
    return CA_OK;
}

static bool read_write(const json_t *in, struct ca_write *write)
{
    const json_t *value = json_object_get(in, "write");
    from_hex(text(value, "txid"), write->txid, sizeof write->txid);
    write->born = number(value, "born");
    return value != NULL;
}

static void add_result(json_t *out, const struct ca_result *result)
{
    json_object_set_new(out, "id", json_integer((json_int_t)result->id));
    json_object_set_new(out, "last_id", json_integer((json_int_t)result->last_id));
    json_object_set_new(out, "cursor", json_string(result->cursor));
}

static uint32_t read_expect(const json_t *in, struct ca_expect out[TEXTS_LIMIT])
{
    const json_t *list = json_object_get(in, "expect");
    uint32_t count = (uint32_t)json_array_size(list);
    for (uint32_t i = 0; i < count; i++) {
        const json_t *one = json_array_get(list, i);
        out[i] = (struct ca_expect){text(one, "key"), text(one, "tag"), number(one, "id")};
    }
    return count;
}

static enum ca_code put(struct driver *driver, const json_t *in, json_t *out)
{
    static uint8_t data[DATA_LIMIT];
    const char *tags[TEXTS_LIMIT], *pairs[2 * TEXTS_LIMIT], *name;
    struct ca_expect expect[TEXTS_LIMIT];
    struct ca_write write;
    struct ca_result result;
    uint32_t headers = 0;
    json_t *value;
    json_object_foreach(json_object_get(in, "headers"), name, value)
    {
        pairs[2 * headers] = name;
        pairs[2 * headers++ + 1] = json_string_value(value);
    }
    struct ca_change change = {
        .type = number(in, "type"),
        .key = text(in, "key"),
        .ctype = text(in, "ctype"),
        .removes = json_is_true(json_object_get(in, "delete")),
        .tags = tags,
        .tag_count = texts(in, "tags", tags),
        .headers = {pairs, headers},
        .data = {data, from_hex(text(in, "data"), data, sizeof data)},
    };
    struct ca_put_options options = {.expect = expect,
                                     .expect_count = read_expect(in, expect),
                                     .deadline_ms = (uint32_t)number(in, "deadline_ms")};
    bool is_named = read_write(in, &write);
    enum ca_code code =
        ca_put_with(driver->ca, is_named ? &write : NULL, &options, &change, 1, &result);
    add_result(out, &result);
    return code;
}

static enum ca_code put_at_once(struct driver *driver, const json_t *in, json_t *out)
{
    const char *tags[TEXTS_LIMIT];
    static char data[4096];
    struct ca_change change = {
        .tags = tags, .tag_count = texts(in, "tags", tags), .data = {data, number(in, "size")}};
    struct ca_result result;
    uint64_t count = number(in, "count"), under_way = number(in, "under_way"), begun = 0;
    enum ca_code code = CA_OK;
    for (uint64_t done = 0; done < count && code == CA_OK;) {
        while (code == CA_OK && begun < count && begun < done + under_way) {
            code = ca_put_begin(driver->ca, NULL, &change, 1, NULL, NULL);
            begun++;
        }
        ca_poll(driver->ca, 100);
        while (code == CA_OK && ca_next(driver->ca, &result) == CA_OK) {
            code = result.error.code;
            done++;
        }
    }
    return code;
}

static enum ca_code new_write(struct driver *driver, const json_t *in, json_t *out)
{
    struct ca_write write;
    enum ca_code code = ca_write_new(driver->ca, &write);
    json_t *value = json_object();
    json_object_set_new(value, "txid", to_hex(write.txid, sizeof write.txid));
    json_object_set_new(value, "born", to_decimal(write.born));
    json_object_set_new(out, "write", value);
    return code;
}

static enum ca_code outcome(struct driver *driver, const json_t *in, json_t *out)
{
    struct ca_write write;
    struct ca_result result;
    read_write(in, &write);
    enum ca_code code =
        ca_outcome(driver->ca, &write, json_is_true(json_object_get(in, "abort")), &result);
    add_result(out, &result);
    return code;
}

/* ---- reading --------------------------------------------------------------------------------- */

static enum ca_code get(struct driver *driver, const json_t *in, json_t *out)
{
    struct ca_page *page;
    enum ca_code code = text(in, "key") != NULL ? ca_get_key(driver->ca, text(in, "key"), &page)
                                                : ca_get(driver->ca, number(in, "id"), &page);
    if (code == CA_OK)
        add_page(rows_of(out), page);
    ca_page_close(page);
    return code;
}

/* All pages, forwards or backwards. */
static enum ca_code list(struct driver *driver, const json_t *in, json_t *out)
{
    const char *tags[TEXTS_LIMIT];
    struct ca_query query = {.tags = tags,
                             .tag_count = texts(in, "tags", tags),
                             .cursor = text(in, "cursor"),
                             .reverse = json_is_true(json_object_get(in, "reverse"))};
    struct ca_page_info info = {0};
    json_t *rows = rows_of(out);
    char cursor[192];
    for (bool end = false; !end;) {
        struct ca_page *page;
        enum ca_code code = json_is_true(json_object_get(in, "current"))
                                ? ca_list_current(driver->ca, &query, &page)
                                : ca_list(driver->ca, &query, &page);
        if (code != CA_OK)
            return code;
        add_page(rows, page);
        ca_page_info(page, &info);
        end = query.reverse ? info.at_start : info.at_end;
        snprintf(cursor, sizeof cursor, "%s", query.reverse ? info.prev : info.next);
        *(query.reverse ? &query.before : &query.cursor) = cursor;
        ca_page_close(page);
    }
    return CA_OK;
}

static enum ca_code scan(struct driver *driver, const json_t *in, json_t *out)
{
    struct ca_scan query = {.prefix = text(in, "prefix")};
    struct ca_page *page;
    enum ca_code code = ca_scan(driver->ca, &query, &page);
    if (code == CA_OK)
        add_page(rows_of(out), page);
    ca_page_close(page);
    return code;
}

static enum ca_code count(struct driver *driver, const json_t *in, json_t *out)
{
    const char *tags[TEXTS_LIMIT];
    struct ca_query query = {.tags = tags, .tag_count = texts(in, "tags", tags)};
    struct ca_count found;
    enum ca_code code = ca_count(driver->ca, &query, &found);
    json_object_set_new(out, "is", json_integer((json_int_t)found.count));
    return code;
}

/* ---- following ------------------------------------------------------------------------------- */

static enum ca_code follow(struct driver *driver, const json_t *in, json_t *out)
{
    const char *tags[TEXTS_LIMIT], *all[TEXTS_LIMIT], *no[TEXTS_LIMIT];
    struct ca_follow_options options = {.tags = tags,
                                        .tag_count = texts(in, "tags", tags),
                                        .all_tags = all,
                                        .all_count = texts(in, "all_tags", all),
                                        .no_tags = no,
                                        .no_count = texts(in, "no_tags", no),
                                        .since = number(in, "since"),
                                        .cursor = text(in, "cursor"),
                                        .now = json_is_true(json_object_get(in, "now")),
                                        .consumer = text(in, "consumer"),
                                        .hold_s = (uint32_t)number(in, "hold_s")};
    sha256_begin(&driver->digest);
    enum ca_code code = json_is_true(json_object_get(in, "checkpoint"))
                            ? ca_follow_state(driver->ca, &options, &driver->follow)
                            : ca_follow_open(driver->ca, &options, &driver->follow);
    if (code == CA_OK && json_is_true(json_object_get(in, "manual_ack")))
        return ca_follow_set_manual_ack(driver->follow);
    return code;
}

static enum ca_code ack(struct driver *driver, const json_t *in, json_t *out)
{
    if (number(in, "through") > 0)
        ca_follow_ack_token(driver->follow, driver->tokens[number(in, "through") - 1]);
    else
        ca_follow_ack(driver->follow);
    return CA_OK;
}

static enum ca_code unfollow(struct driver *driver, const json_t *in, json_t *out)
{
    ca_follow_close(driver->follow);
    driver->follow = NULL;
    return CA_OK;
}

/* As take, but only counts. */
static enum ca_code skip(struct driver *driver, const json_t *in, json_t *out)
{
    enum ca_code code = CA_OK;
    const struct ca_row *row;
    for (uint64_t left = number(in, "count"); left > 0 && code == CA_OK; left--)
        code = ca_follow_next(driver->follow, 60000, &row);
    return code;
}

/* Skips the changes that have arrived, without waiting. */
static enum ca_code drain(struct driver *driver, const json_t *in, json_t *out)
{
    enum ca_code code = CA_OK;
    const struct ca_row *row;
    while (code == CA_OK)
        code = ca_follow_next(driver->follow, 0, &row);
    return code == CA_AGAIN ? CA_OK : code;
}

/* As take, but prints how many microseconds after its log time each change came. */
static enum ca_code delays(struct driver *driver, const json_t *in, json_t *out)
{
    enum ca_code code = CA_OK;
    const struct ca_row *row;
    json_t *us = json_array();
    json_object_set_new(out, "us", us);
    for (uint64_t left = number(in, "count"); left > 0 && code == CA_OK; left--) {
        code = ca_follow_next(driver->follow, 60000, &row);
        if (code == CA_OK)
            json_array_append_new(us,
                                  json_integer((json_int_t)(clock_wall_ns(NULL) - row->ts) / 1000));
    }
    return code;
}

static void add_to_digest(struct sha256_state *digest, const struct ca_row *row)
{
    uint8_t id[8];
    for (size_t i = 0; i < sizeof id; i++)
        id[i] = (uint8_t)(row->id >> 8 * i);
    sha256_add(digest, SPAN(id, sizeof id));
    sha256_add(digest, SPAN(row->hash.data, row->hash.size));
    sha256_add(digest, SPAN(row->data.data, row->data.size));
}

/* As take, but prints how many there were, and a digest of all since `follow`. */
static enum ca_code digest(struct driver *driver, const json_t *in, json_t *out)
{
    uint64_t wanted = number(in, "count"), end = clock_now_ms() + number(in, "ms"), now, found = 0;
    enum ca_code code = CA_OK;
    while (code == CA_OK && found < wanted && (now = clock_now_ms()) < end) {
        const struct ca_row *row;
        code = ca_follow_next(driver->follow, (uint32_t)(end - now), &row);
        if (code == CA_OK)
            add_to_digest(&driver->digest, row);
        found += code == CA_OK;
    }
    struct sha256_state copy = driver->digest;
    uint8_t hash[HASH_SIZE];
    sha256_end(&copy, hash);
    json_object_set_new(out, "found", json_integer((json_int_t)found));
    json_object_set_new(out, "digest", to_hex(hash, sizeof hash));
    return code == CA_AGAIN ? CA_OK : code;
}

/* So many changes, or with 0 all that come in this time. */
static enum ca_code take(struct driver *driver, const json_t *in, json_t *out)
{
    uint64_t wanted = number(in, "count"), end = clock_now_ms() + number(in, "ms"), now;
    json_t *rows = rows_of(out);
    enum ca_code code = CA_OK;
    while ((wanted == 0 || json_array_size(rows) < wanted) && (now = clock_now_ms()) < end) {
        const struct ca_row *row;
        code = ca_follow_next(driver->follow, (uint32_t)(end - now), &row);
        if (code == CA_OK)
            add_row(rows, row);
        else if (code == CA_RESET)
            json_array_append_new(rows, json_pack("{sb}", "reset", true));
        else if (code != CA_AGAIN)
            break;
        if (code != CA_AGAIN && driver->token_count < TOKENS_MAX)
            driver->tokens[driver->token_count++] = ca_follow_token(driver->follow);
    }
    json_object_set_new(out, "cursor", json_string(ca_follow_cursor(driver->follow)));
    return code == CA_AGAIN || code == CA_RESET ? CA_OK : code;
}

/* ---- watching -------------------------------------------------------------------------------- */

/* The changes before the first synced event. */
static enum ca_code watch(struct driver *driver, const json_t *in, json_t *out)
{
    const struct ca_watch_options options = {.prefix = text(in, "prefix")};
    struct ca_watch *watcher = NULL;
    const struct ca_watch_event *event;
    json_t *rows = rows_of(out);
    enum ca_code code = ca_watch_open(driver->ca, &options, &watcher);
    while (code == CA_OK && (code = ca_watch_next(watcher, 60000, &event)) == CA_OK &&
           event->kind != CA_WATCH_SYNCED) {
        if (event->kind == CA_WATCH_CHANGE)
            add_row(rows, event->row);
    }
    ca_watch_close(watcher);
    return code;
}

/* ---- commands -------------------------------------------------------------------------------- */

static const struct {
    const char *name;
    command *run;
} commands[] = {
    {"open", open_client}, {"close", close_client},
    {"put", put},          {"new_write", new_write},
    {"outcome", outcome},  {"get", get},
    {"list", list},        {"scan", scan},
    {"count", count},      {"follow", follow},
    {"take", take},        {"unfollow", unfollow},
    {"ack", ack},          {"skip", skip},
    {"digest", digest},    {"put_at_once", put_at_once},
    {"delays", delays},    {"drain", drain},
    {"watch", watch},
};

static void explain(const struct driver *driver, enum ca_code code, json_t *out)
{
    json_object_set_new(out, "result", json_string(ca_code_name(code)));
    if (code == CA_OK || driver->ca == NULL)
        return;
    const struct ca_error *error = ca_last_error(driver->ca);
    json_object_set_new(out, "name", json_string(error->name));
    json_object_set_new(out, "detail", json_string(error->detail));
    json_object_set_new(out, "first_id", json_integer((json_int_t)error->first_id));
    json_object_set_new(out, "fork_id", json_integer((json_int_t)error->fork_id));
    json_object_set_new(out, "current", json_integer((json_int_t)error->current));
}

static bool run(struct driver *driver, const json_t *in)
{
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        if (strcmp(commands[i].name, text(in, "call")) != 0)
            continue;
        json_t *out = json_object();
        explain(driver, commands[i].run(driver, in, out), out);
        json_dumpf(out, stdout, JSON_COMPACT);
        putchar('\n');
        fflush(stdout);
        json_decref(out);
        return true;
    }
    fprintf(stderr, "driver: no command '%s'\n", text(in, "call"));
    return false;
}

int main(void)
{
    struct driver driver = {0};
    char *line = NULL;
    size_t capacity = 0;
    bool good = true;
    while (good && getline(&line, &capacity, stdin) > 0) {
        json_t *in = json_loads(line, 0, NULL);
        good = in != NULL && run(&driver, in);
        json_decref(in);
    }
    free(line);
    ca_close(driver.ca);
    return good ? 0 : 1;
}
