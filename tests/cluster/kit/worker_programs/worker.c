/* worker.c - the C worker of kit/workers.py: NAME ENDPOINT... */
#include "client/changeagent.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

static volatile sig_atomic_t is_stopped;

static void on_signal(int number)
{
    is_stopped = number;
}

static void print_log(void *owner, const char *line)
{
    fprintf(owner, "%s\n", line);
}

static void process(const struct ca_row *row)
{
    char text[128];
    snprintf(text, sizeof text, "%.*s", (int)row->data.size, (const char *)row->data.data);
    poll(NULL, 0, (int)strtol(text, NULL, 10));
    printf("%" PRIu64 "\n", row->id);
    if (fflush(stdout) != 0)
        abort();
}

int main(int count, char **words)
{
    const struct ca_options options = {.log = print_log, .log_owner = stderr};
    struct ca *ca;
    struct ca_follow *follow;
    if (count < 3 || signal(SIGTERM, on_signal) == SIG_ERR ||
        ca_open((const char *const *)words + 2, (size_t)count - 2, &options, &ca) != CA_OK ||
        ca_follow_open(ca, &(struct ca_follow_options){.consumer = words[1]}, &follow) != CA_OK)
        return 2;
    enum ca_code code = CA_OK;
    while (!is_stopped && (code == CA_OK || code == CA_AGAIN)) {
        const struct ca_row *row;
        if ((code = ca_follow_next(follow, 100, &row)) != CA_OK)
            continue;
        process(row);
        ca_follow_ack(follow);
    }
    if (!is_stopped)
        fprintf(stderr, "%s: %s\n", ca_last_error(ca)->name, ca_last_error(ca)->detail);
    ca_close(ca);
    return !is_stopped;
}
