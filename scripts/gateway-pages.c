/* gateway-pages.c - prints docs/metrics.md or docs/gateway-routes.md from the tables of the
 * gateway; see `make docs`. */
#include <stdio.h>
#include <string.h>

#define GAUGE     "gauge", ""
#define COUNTER   "counter", "_total"
#define HISTOGRAM "histogram", ""

static void print_metric(const char *name, const char *type, const char *end, const char *sentence)
{
    printf("| `changeagent_%s%s` | %s | %s |\n", name, end, type, sentence);
}

static void print_section(const char *title, const char *text)
{
    printf("\n## %s\n%s\n\n| metric | type | meaning |\n|---|---|---|\n", title, text);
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
                 "that does not reply has only the first metric. A node of an earlier release "
                 "lacks\nthose for disk space, sizes, durations and its certificate. Counters "
                 "other than `changeagent_changes_total` start at 0\nwhen the node starts. The "
                 "histograms have 15 buckets, from 0.1 ms to 5 s.");
#define NODE_METRIC    PRINT
#define LATENCY_METRIC PRINT
#include "gateway/handlers/metrics.def"
    print_metric("process", "unknown", "",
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
         "Prometheus text 0.0.4.\n[monitoring.md](monitoring.md) explains how to collect them, and "
         "describes the alerts and the dashboard.");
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

#define NONE  "no token"
#define TERMS "permission for the data"
#define KEYS  "`--read-keys`, or `--read '*'`"
#define ALL   "`--read '*'`"

/* What # and * stand for. */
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
         "| route | a token needs | purpose |\n|---|---|---|");
#define ROUTE(name, method, path, right, params, sentence) \
    print_route(#method, path, right, sentence);
#include "gateway/http/routes.def"
    puts("\n## Parameters\nA request with an unknown parameter is rejected, and the error lists "
         "the parameters of the route.\n\n"
         "| parameter | meaning |\n|---|---|");
#define PARAM(NAME, name, kind, max, sentence) printf("| `%s` | %s |\n", name, sentence);
#include "gateway/http/routes.def"
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "metrics") == 0)
        print_metrics();
    else if (argc == 2 && strcmp(argv[1], "gateway-routes") == 0)
        print_routes();
    else
        return 2;
    return 0;
}
