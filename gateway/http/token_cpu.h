/* token_cpu.h - PURE: applies the limit cpu_percent (cpu_budget.h) to one token.
 *
 * All tokens share the gateway's key, so the nodes cannot tell them apart, and the gateway keeps
 * the accounts. Call these functions only while another token is active, with the lock of the
 * tokens. */
#ifndef GATEWAY_HTTP_TOKEN_CPU_H
#define GATEWAY_HTTP_TOKEN_CPU_H

#include "common/cpu_budget.h"

/* Zeroed, the token has used nothing. */
struct token_cpu {
    struct cpu_share reads, errors;
    struct cpu_stalls long_reads, rejected_writes;
    uint64_t rejected_until_ms; /* a large write was rejected lately */
    uint64_t pass, resumed; /* only for http_loop.c: the requests that it resumed in that pass */
};

/* Returns true if the reads of the token must be short, and few at a time. */
bool token_cpu_has_costly_reads(const struct token_cpu *cpu, uint64_t now_us);

/* Counts a read that has ended, and returns how long its thread pauses. `has_backlog`: other reads
 * of the token are waiting. */
uint64_t token_cpu_count_read(struct token_cpu *cpu, uint64_t cost_us, uint64_t percent,
                              bool has_backlog, uint64_t now_us);

/* Counts an error reply to a request with a body of this size, and returns how long it is delayed.
 * Otherwise a client that retries immediately could keep the thread of libmicrohttpd busy. */
uint64_t token_cpu_count_error(struct token_cpu *cpu, uint64_t bytes, uint64_t percent,
                               uint64_t now_us);

/* A large write that is rejected delays the others for nothing. Once that has happened, each large
 * write counts as rejected until it has succeeded. token_cpu_begin_write returns 0 if the write may
 * begin, and else the time after which to retry; token_cpu_end_write gets its `*is_counted`. */
uint64_t token_cpu_begin_write(struct token_cpu *cpu, uint64_t bytes, uint64_t now_us,
                               bool *is_counted);
void token_cpu_end_write(struct token_cpu *cpu, uint64_t bytes, bool is_counted, bool is_done,
                         uint64_t now_us);

#endif
