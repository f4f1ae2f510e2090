/* table-pages.c - prints docs/metrics.md, docs/gateway-routes.md or the cluster settings of
 * docs/settings.md from their tables; see `make docs`. */
#include "protocol/tables/settings.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Each metric type expands to a suffix for the metric's name and a prefix for its description. */
#define GAUGE     "", ""
#define COUNTER   "_total", ""
#define HISTOGRAM "", "histogram: "

static void print_metric(const char *name, const char *end, const char *type, const char *sentence)
{
    printf("| `changeagent_%s%s` | %s%s |\n", name, end, type, sentence);
}

static void print_section(const char *title, const char *text)
{
    printf("\n## %s\n%s\n\n| metric | meaning |\n|---|---|\n", title, text);
}

#define PRINT(name, type, sentence, ...) print_metric(#name, type, sentence);

static void print_node_metrics(void)
{
    print_section("Members",
                  "Every member has these, even if the gateway cannot reach it. Labels: `node` is "
                  "its name, or its id if the name is unknown;\n`endpoint` is its address for "
                  "clients, if it has one; `id` is its node id.");
#define MEMBER_METRIC PRINT
#include "gateway/handlers/metrics.def"
    print_section(
        "Nodes", "Each configured endpoint has these, and so does each other member that the "
                 "gateway has reached at its `api` address.\nLabels: `node` and `endpoint`. A node "
                 "that does not reply has only the first metric. Counters other than\n"
                 "`changeagent_changes_total` start at 0 when the node starts. The "
                 "histograms have 15 buckets, from 0.1 ms to 5 s.");
#define NODE_METRIC    PRINT
#define LATENCY_METRIC PRINT
#include "gateway/handlers/metrics.def"
    print_metric("process", "", "untyped: ",
                 "the counters of `changeagent status`; labels `process` and `counter`");
    print_section(
        "Validators",
        "Labels: `node`, `endpoint` and `validator`. Only the leader calls validators, so "
        "only its values change.");
#define VALIDATOR_METRIC PRINT
#include "gateway/handlers/metrics.def"
}

static void print_metrics(void)
{
    puts("# Metrics\n\n"
         "The [gateway](gateway.md) serves these at `GET /metrics`, as OpenMetrics or as "
         "Prometheus text 0.0.4.\n[monitoring.md](monitoring.md) explains how to collect them. "
         "A name that ends in `_total` is a counter, and the others are\ngauges unless the table "
         "says otherwise.");
    print_node_metrics();
    print_section("Cluster", "These have no labels.");
#define CLUSTER_METRIC PRINT
#include "gateway/handlers/metrics.def"
    print_section("Consumers",
                  "[Named consumers](consumers.md#named-consumers) are counted by the label "
                  "`group`, which is their name up to the first dot:\n`edge.host1` and "
                  "`edge.host2` are in the group `edge`. The first 50 groups in the order of their "
                  "names are reported\nseparately, and all others as the group `(other)`.");
#define CONSUMER_METRIC PRINT
#include "gateway/handlers/metrics.def"
    print_section("Machines",
                  "Labels: `prefix`, and `state`, which is one of the [states of a "
                  "machine](machines.md). The 50 prefixes with the most\nmachines are reported "
                  "separately, and all others as the prefix `(other)`.");
#define MACHINE_METRIC PRINT
#include "gateway/handlers/metrics.def"
    print_section("Checkpoints", "Label: `scope`. A scope appears with its first checkpoint.");
#define SCOPE_METRIC PRINT
#include "gateway/handlers/metrics.def"
    print_section("Publishes",
                  "Labels: `prefix`, and `kind`, which is `release` or `large`. A prefix appears "
                  "while it has an open release or an\nunfinished large publish; see "
                  "[lost publishers](monitoring.md#lost-publishers).");
#define PUBLISH_METRIC PRINT
#include "gateway/handlers/metrics.def"
    print_section("Gateway", "These have no labels.");
#define GATEWAY_METRIC PRINT
#include "gateway/handlers/metrics.def"
}

#define NONE  "none"
#define TERMS "data"
#define KEYS  "keys"
#define ALL   "all"

/* Prints the path of a route, replacing the placeholder # with ID, and * with NAME or KEY. */
static void print_path(const char *path)
{
    const char *rest = strcmp(path, "/consumers/*") == 0 ? "NAME" : "KEY";
    for (; *path != '\0'; path++)
        if (*path == '#')
            fputs("ID", stdout);
        else if (*path == '*')
            fputs(rest, stdout);
        else
            putchar(*path);
}

static void print_route(const char *method, const char *path, const char *right,
                        const char *sentence)
{
    printf("| `%s ", method);
    print_path(path);
    printf("` | %s | %s |\n", right, sentence);
}

static void print_routes(void)
{
    puts("# Routes of the gateway\n\n"
         "KEY is the rest of the path, percent-encoded UTF-8. [gateway.md](gateway.md) has "
         "examples.\nThe routes under `/v1/` are in [consul.md](consul.md).\n\n"
         "The column *permission* says what a token needs: *data* is the permission to read or "
         "write the data in question,\n*keys* is `--read-keys` for these keys, and *all* is "
         "`--read '*'`, which includes *keys*. With *none*, no token is needed.\n"
         "Rollbacks, releases and reports need [further permissions](gateway.md#tokens), and a "
         "`--monitor` token has its own\nlist of routes.\n\n"
         "| route | permission | purpose |\n|---|---|---|");
#define ROUTE(name, method, path, right, params, sentence) \
    print_route(#method, path, right, sentence);
#include "gateway/http/routes.def"
    puts("\n## Parameters\nA request with an unknown parameter is rejected, and the error lists "
         "the parameters of the route.\n\n"
         "| parameter | meaning |\n|---|---|");
#define PARAM(NAME, name, kind, max, sentence) printf("| `%s` | %s |\n", name, sentence);
#include "gateway/http/routes.def"
}

static void print_setting(const char *name, uint64_t preset, uint64_t min, uint64_t max,
                          bool allows_zero, const char *sentence)
{
    if (strcmp(name, "cluster.feature_level") == 0)
        preset = max; /* a new cluster starts at the highest level that its members support */
    printf("| `%s` | %" PRIu64 " | %s (%s", name, preset, sentence, allows_zero ? "0, or " : "");
    if (max == SETTINGS_VALUE_MAX)
        printf("%" PRIu64 " to 2^60) |\n", min);
    else
        printf("%" PRIu64 " to %" PRIu64 ") |\n", min, max);
}

static void print_settings(void)
{
#define SETTING(field, name, preset, min, max, zero, rule, sentence) \
    print_setting(name, preset, min, max, zero, sentence);
    SETTINGS_TABLE(SETTING)
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "metrics") == 0)
        print_metrics();
    else if (argc == 2 && strcmp(argv[1], "gateway-routes") == 0)
        print_routes();
    else if (argc == 2 && strcmp(argv[1], "cluster-settings") == 0)
        print_settings();
    else
        return 2;
    return 0;
}
