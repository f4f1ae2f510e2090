#include "gateway/http/token_cpu.h"

/* Estimated CPU costs. ERROR_US is the cost of sending an error reply. RECEIVED_BYTES_PER_US is the
 * rate at which a body is received. WRITTEN_BYTES_PER_US is the rate if the body is also parsed and
 * sent to the cluster. */
enum { ERROR_US = 2000, RECEIVED_BYTES_PER_US = 256, WRITTEN_BYTES_PER_US = 100 };

enum { ERROR_DELAY_MAX_US = 5000000, READ_PAUSE_MAX_US = 50000, REJECTED_MS = 60000 };

bool token_cpu_has_costly_reads(const struct token_cpu *cpu, uint64_t now_us)
{
    return cpu_stalls_wait_ms(&cpu->long_reads, now_us / 1000) > 0;
}

uint64_t token_cpu_count_read(struct token_cpu *cpu, uint64_t cost_us, uint64_t percent,
                              bool has_backlog, uint64_t now_us)
{
    cost_us =
        cpu_stalls_charge_query(&cpu->long_reads, cost_us, percent, has_backlog, now_us / 1000);
    if (cpu_share_wait_us(&cpu->reads, now_us) < READ_PAUSE_MAX_US)
        cpu_share_charge(&cpu->reads, cost_us, percent, now_us);
    return cpu_share_wait_us(&cpu->reads, now_us);
}

uint64_t token_cpu_count_error(struct token_cpu *cpu, uint64_t bytes, uint64_t percent,
                               uint64_t now_us)
{
    uint64_t wait_us = cpu_share_wait_us(&cpu->errors, now_us);
    if (wait_us < ERROR_DELAY_MAX_US)
        cpu_share_charge(&cpu->errors, ERROR_US + bytes / RECEIVED_BYTES_PER_US, percent, now_us);
    return wait_us;
}

uint64_t token_cpu_begin_write(struct token_cpu *cpu, uint64_t bytes, uint64_t now_us,
                               bool *is_counted)
{
    uint64_t now_ms = now_us / 1000, wait_ms = cpu_stalls_wait_ms(&cpu->rejected_writes, now_ms);
    *is_counted = wait_ms == 0 && now_ms < cpu->rejected_until_ms;
    if (*is_counted)
        cpu_stalls_charge(&cpu->rejected_writes, bytes / WRITTEN_BYTES_PER_US, now_ms);
    return wait_ms;
}

void token_cpu_end_write(struct token_cpu *cpu, uint64_t bytes, bool is_counted, bool is_done,
                         uint64_t now_us)
{
    if (is_done && is_counted)
        cpu_stalls_refund(&cpu->rejected_writes, bytes / WRITTEN_BYTES_PER_US);
    if (!is_done && !is_counted)
        cpu_stalls_charge(&cpu->rejected_writes, bytes / WRITTEN_BYTES_PER_US, now_us / 1000);
    if (!is_done)
        cpu->rejected_until_ms = now_us / 1000 + REJECTED_MS;
}
