#include "doctor/status_counter.h"

#include "common/clock.h"
#include "protocol/wire.h"

enum { POLL_MS = 50 };

struct status_counters status_counters_begin(const struct ca_status *status)
{
    struct status_counters counters = {.rest = SPAN(status->processes, status->processes_size)};
    struct wire_value map;
    if (counters.rest.size == 0 || !wire_next(&counters.rest, &map) || map.kind != WIRE_MAP)
        return (struct status_counters){0};
    return counters;
}

/* Advances to the next map of counters. The counters of one process can be split over maps called
 * NAME, NAME.2, NAME.3 and so on, so the suffix is removed from the name. */
static bool next_process(struct status_counters *counters)
{
    struct wire_value name, map;
    if (counters->rest.size == 0 || !wire_next(&counters->rest, &name) || name.kind != WIRE_TEXT ||
        !wire_next(&counters->rest, &map) || map.kind != WIRE_MAP)
        return false;
    counters->process = span_take_until(&name.bytes, '.');
    counters->left = map.number;
    return true;
}

/* A value that is not a number is skipped. */
bool status_counters_next(struct status_counters *counters)
{
    struct wire_value name, value;
    struct span whole;
    do {
        while (counters->left == 0)
            if (!next_process(counters))
                return false;
        counters->left--;
        if (!wire_next(&counters->rest, &name) || name.kind != WIRE_TEXT ||
            !wire_take(&counters->rest, &whole) || !wire_next(&whole, &value))
            return false;
    } while (value.kind != WIRE_U64);
    counters->name = name.bytes;
    counters->value = value.number;
    return true;
}

bool status_counter_find(const struct ca_status *status, const char *process, const char *name,
                         uint64_t *value)
{
    struct status_counters counters = status_counters_begin(status);
    while (status_counters_next(&counters))
        if (span_is(counters.name, name) && span_is(counters.process, process)) {
            *value = counters.value;
            return true;
        }
    return false;
}

uint64_t status_counter(const struct ca_status *status, const char *process, const char *name)
{
    uint64_t value;
    return status_counter_find(status, process, name, &value) ? value : 0;
}

enum ca_code status_counters_ask(struct ca *ca, int slot, struct ca_status *status)
{
    for (uint64_t end_ms = clock_now_ms() + STATUS_STUCK_MS;; ca_poll(ca, POLL_MS)) {
        enum ca_code code = ca_status(ca, slot, status);
        if (code != CA_OK || clock_now_ms() >= end_ms ||
            status_counter(status, "api", "storage_age_ms") <= STATUS_STUCK_MS)
            return code;
        ca_status_close(status);
    }
}
