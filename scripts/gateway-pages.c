/* gateway-pages.c - prints docs/metrics.md or docs/gateway-routes.md from the tables of the
 * gateway; see `make docs`. */
#include <stdio.h>
#include <string.h>

#define GAUGE   "gauge", ""
#define COUNTER "counter", "_total"

static void print_metric(const char *name, const char *type, const char *end, const char *sentence)
{
    printf("| `changeagent_%s%s` | %s | %s |\n", name, end, type, sentence);
}

static void print_metrics(void)
{
    puts("# Metrics\n\n"
         "`GET /metrics` of the [gateway](gateway.md), as OpenMetrics or as Prometheus text "
         "0.0.4.\n\n"
         "## Of each node in `endpoints`\n"
         "Labels: `node`, its name, and `endpoint`. A node that does not reply has only the "
         "first.\n\n"
         "| metric | type | meaning |\n|---|---|---|");
#define NODE_METRIC(name, type, sentence, value) print_metric(#name, type, sentence);
#include "gateway/handlers/metrics.def"
    print_metric("process", "unknown", "",
                 "the counters of `changeagent status`; labels `process` and `counter`");
    puts("\n## Of the gateway\n\n| metric | type | meaning |\n|---|---|---|");
#define GATEWAY_METRIC(name, type, sentence, value) print_metric(#name, type, sentence);
#include "gateway/handlers/metrics.def"
}

#define NONE  "no token"
#define TERMS "its terms"
#define KEYS  "`--read-keys`, or `--read '*'`"
#define ALL   "`--read '*'`"

/* What # and * stand for. */
static void print_path(const char *path)
{
    for (; *path != '\0'; path++)
        if (*path == '#')
            fputs("ID", stdout);
        else if (*path == '*')
            fputs("KEY", stdout);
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
         "examples.\n\n"
         "| route | a token needs | |\n|---|---|---|");
#define ROUTE(name, method, path, right, params, sentence) \
    print_route(#method, path, right, sentence);
#include "gateway/http/routes.def"
    puts("\n## Parameters\nAn unknown one is refused with the list of those that the route has.\n\n"
         "| parameter | |\n|---|---|");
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
