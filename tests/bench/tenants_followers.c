/* tenants_followers.c - followers of many tenants, each with its own certificate and connection.
 *
 *     tenants_followers named|returning|prefix|state CREDENTIALS ENDPOINT FIRST COUNT
 *
 * Tenant number 7 is called t7, and uses the file CREDENTIALS/t7.cred. A `named` follower reads the
 * tags below t7/ from the first change on, as the consumer t7, and a `prefix` follower the keys
 * below t7/. A `state` follower asks for the current state of whatever its certificate allows. When
 * a follower has caught up, it prints its name, and the SHA-256 of a line "ID KEY DATA" for each
 * change that it has received. A `state` follower then disconnects, and a `returning` one, which is
 * otherwise `named`, prints again after each later change. The process runs until it is killed. */
#include "client/checkpoint.h"
#include "common/clock.h"
#include "tests/bench/fleet_content.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>

enum { EVENTS_MAX = 256, WAIT_MAX_MS = 1000, NAME_SIZE = 32, LINE_SIZE = 4096 };

/* With the library of an earlier release, a named follower wants to run 20 times a second, which
 * for thousands would take the processors from the node. Once it has caught up, only a reply makes
 * it run sooner than this. */
enum { REST_MS = 500 };

struct tenant {
    char name[NAME_SIZE];
    struct ca *ca;
    struct ca_follow *follow;
    uint64_t due_ms;
    crypto_hash_sha256_state copy;
    bool is_named, is_by_prefix, is_returning, has_printed;
};

static void log_line(void *owner, const char *line)
{
    const struct tenant *tenant = owner;
    fprintf(stderr, "%.3f %s: %s\n", (double)clock_now_ms() / 1000, tenant->name, line);
}

static void tenant_open(struct tenant *tenant, const char *folder, const char *endpoint)
{
    const struct ca_options options = {.log = log_line, .log_owner = tenant};
    char path[LINE_SIZE], pattern[NAME_SIZE + 2];
    snprintf(path, sizeof path, "%s/%s.cred", folder, tenant->name);
    snprintf(pattern, sizeof pattern, tenant->is_by_prefix ? "%s/" : "%s/*", tenant->name);
    require(ca_open_credentials(&endpoint, 1, path, &options, &tenant->ca) == CA_OK,
            "cannot open a handle");
    const char *tag = pattern;
    const struct ca_follow_options named = {
        .tags = &tag, .tag_count = !tenant->is_by_prefix, .consumer = tenant->name};
    const struct ca_key_filter keys = {.prefix = tenant->is_by_prefix ? pattern : NULL};
    enum ca_code code =
        tenant->is_named
            ? ca_follow_open_keys(tenant->ca, &named, &keys, &tenant->follow)
            : ca_follow_state(tenant->ca, &(struct ca_follow_options){0}, &tenant->follow);
    require(code == CA_OK, ca_last_error(tenant->ca)->detail);
    crypto_hash_sha256_init(&tenant->copy);
}

static void add_row(struct tenant *tenant, const struct ca_row *row)
{
    char line[LINE_SIZE];
    snprintf(line, sizeof line, "%" PRIu64 " %.*s %.*s\n", row->id, (int)row->key.size,
             (const char *)row->key.data, (int)row->data.size, (const char *)row->data.data);
    crypto_hash_sha256_update(&tenant->copy, (const uint8_t *)line, strlen(line));
}

static void print_copy(struct tenant *tenant)
{
    uint8_t digest[crypto_hash_sha256_BYTES];
    char text[2 * sizeof digest + 1];
    crypto_hash_sha256_state copy = tenant->copy;
    crypto_hash_sha256_final(&copy, digest);
    printf("%s %s\n", tenant->name, sodium_bin2hex(text, sizeof text, digest, sizeof digest));
    fflush(stdout);
    tenant->has_printed = true;
}

static void tenant_run(struct tenant *tenant)
{
    const struct ca_row *row;
    enum ca_code code;
    while ((code = ca_follow_next(tenant->follow, 0, &row)) != CA_AGAIN) {
        require(code == CA_OK || code == CA_RESET, ca_last_error(tenant->ca)->detail);
        tenant->has_printed &= !tenant->is_returning;
        require(!tenant->has_printed, "a follower has received something after it had caught up");
        if (code == CA_RESET)
            crypto_hash_sha256_init(&tenant->copy);
        else
            add_row(tenant, row);
    }
    if (!tenant->has_printed && ca_follow_live(tenant->follow) &&
        *ca_follow_cursor(tenant->follow) != '\0')
        print_copy(tenant);
    tenant->due_ms =
        clock_now_ms() + max_u64(ca_wait_ms(tenant->ca), tenant->has_printed ? REST_MS : 0);
    if (tenant->has_printed && !tenant->is_named) {
        ca_close(tenant->ca);
        tenant->due_ms = UINT64_MAX;
    }
}

/* Runs the followers whose timers have expired, and returns the time until the next one does. */
static int run_timers(struct tenant *tenants, size_t count)
{
    uint64_t now_ms = clock_now_ms(), next_ms = now_ms + WAIT_MAX_MS;
    for (size_t i = 0; i < count; i++) {
        if (tenants[i].due_ms <= now_ms)
            tenant_run(&tenants[i]);
        next_ms = min_u64(next_ms, tenants[i].due_ms);
    }
    return (int)sub_or_zero(next_ms, clock_now_ms());
}

int main(int argc, char **argv)
{
    require(argc == 6, "usage: tenants_followers KIND CREDENTIALS ENDPOINT FIRST COUNT");
    size_t first = strtoul(argv[4], NULL, 10), count = strtoul(argv[5], NULL, 10);
    struct tenant *tenants = bytes_zeroed(count, sizeof *tenants);
    int epoll = epoll_create1(0);
    for (size_t i = 0; i < count; i++) {
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = &tenants[i]};
        snprintf(tenants[i].name, sizeof tenants[i].name, "t%zu", first + i);
        tenants[i].is_named = strcmp(argv[1], "state") != 0;
        tenants[i].is_returning = strcmp(argv[1], "returning") == 0;
        tenants[i].is_by_prefix = strcmp(argv[1], "prefix") == 0;
        tenant_open(&tenants[i], argv[2], argv[3]);
        require(epoll_ctl(epoll, EPOLL_CTL_ADD, ca_fd(tenants[i].ca), &event) == 0,
                "epoll_ctl failed");
    }
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(epoll, events, EVENTS_MAX, run_timers(tenants, count));
        for (int i = 0; i < ready; i++)
            tenant_run(events[i].data.ptr);
    }
}
