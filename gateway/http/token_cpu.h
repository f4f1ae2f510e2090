/* token_cpu.h - PURE: applies the limit cpu_percent (cpu_budget.h) to one token.
 *
 * The gateway connects to the cluster with the same credentials for all tokens, so the nodes cannot
 * tell tokens apart. The gateway therefore tracks their usage itself. The limit applies to a token
 * only while some other token is also sending requests; the caller checks this condition. The
 * caller must hold the gateway's tokens_lock. */
#ifndef GATEWAY_HTTP_TOKEN_CPU_H
#define GATEWAY_HTTP_TOKEN_CPU_H

#include "common/cpu_budget.h"

/* The usage of one token. A zeroed struct means no usage. */
struct token_cpu {
    struct cpu_share reads, errors;
    struct cpu_stalls long_reads, rejected_writes;
    /* Set when a large write is rejected. Until this time, large writes are charged in advance. */
    uint64_t rejected_until_ms;
    /* Used only by http_loop.c. `resumed` counts the token's suspended requests that became ready
     * to resume during one iteration of the event loop, and `pass` identifies that iteration. */
    uint64_t pass, resumed;
};

/* Returns true if the token has used up its budget for long reads. In that case, the token's reads
 * get a short time limit, and only a few of them may run at a time. */
bool token_cpu_has_costly_reads(const struct token_cpu *cpu, uint64_t now_us);

/* Charges a finished read to the token, and returns how many microseconds the reader thread must
 * pause. `has_backlog` is true if other reads of the token are waiting. */
uint64_t token_cpu_count_read(struct token_cpu *cpu, uint64_t cost_us, uint64_t percent,
                              bool has_backlog, uint64_t now_us);

/* Charges an error reply to the token, and returns how many microseconds to delay the reply.
 * `bytes` is the size of the request body. Without the delay, a client that retries immediately
 * could keep the thread of libmicrohttpd busy. */
uint64_t token_cpu_count_error(struct token_cpu *cpu, uint64_t bytes, uint64_t percent,
                               uint64_t now_us);

/* These functions throttle a token whose large writes are being rejected, because such writes delay
 * other clients and achieve nothing. For a while after a rejection, each large write of the token
 * is charged to its CPU budget in advance, and refunded if it succeeds. token_cpu_begin_write
 * returns 0 if the write may begin, or else the milliseconds to wait before a retry. Pass the
 * resulting `*is_counted` to token_cpu_end_write. */
uint64_t token_cpu_begin_write(struct token_cpu *cpu, uint64_t bytes, uint64_t now_us,
                               bool *is_counted);
void token_cpu_end_write(struct token_cpu *cpu, uint64_t bytes, bool is_counted, bool is_done,
                         uint64_t now_us);

#endif
