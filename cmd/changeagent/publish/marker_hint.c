#include "cmd/changeagent/publish/marker_hint.h"

#include "client/program/print_text.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
enum { SIGNAL_COUNT = sizeof signals / sizeof *signals };

static struct sigaction previous[SIGNAL_COUNT];
static bool is_catching;
static char hint[CHANGE_KEY_MAX + 256];

static void restore_signals(void)
{
    for (size_t i = 0; i < SIGNAL_COUNT; i++)
        (void)sigaction(signals[i], &previous[i], NULL);
}

/* Prints the hint and re-raises the signal. The leading newline moves past the progress bar. */
static void on_signal(int number)
{
    if (write(STDERR_FILENO, "\n", 1) > 0 && write(STDERR_FILENO, hint, strlen(hint)) > 0)
        (void)!write(STDERR_FILENO, "\n", 1);
    restore_signals();
    (void)raise(number);
}

static void catch_signals(void)
{
    const struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    for (size_t i = 0; i < SIGNAL_COUNT; i++)
        (void)sigaction(signals[i], NULL, &previous[i]);
    for (size_t i = 0; i < SIGNAL_COUNT; i++)
        if (previous[i].sa_handler != SIG_IGN)
            (void)sigaction(signals[i], &action, NULL);
}

void marker_hint_begin(const struct prefix_write *write, const char *command, const char *remedy)
{
    snprintf(hint, sizeof hint,
             "%s: %s may be incomplete, in which case its consumers receive no updates; to finish "
             "it, %s",
             command, write->prefix, remedy);
    is_catching = prefix_write_needs_marker(write);
    if (is_catching)
        catch_signals();
}

void marker_hint_end(void)
{
    if (is_catching)
        restore_signals();
    is_catching = false;
}

/* A write of several puts first reserves ("claims") the prefix by creating a marker key. If the
 * write hits a conflict before changing any other key, the marker is removed again and no hint is
 * needed. After any other failure, the marker may remain. */
void marker_hint_print(const struct prefix_write *write, const struct prefix_outcome *outcome)
{
    enum ca_code code = outcome->result.error.code;
    bool may_have_claim = code == CA_OPEN || (code != CA_CONFLICT && outcome->put_count > 0);
    if (prefix_write_needs_marker(write) && !outcome->is_undone &&
        (outcome->has_begun || may_have_claim))
        print_stderr("%s", hint);
}
