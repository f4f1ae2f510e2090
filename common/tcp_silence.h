/* tcp_silence.h - tells a peer that is gone from one that does not read. */
#ifndef COMMON_TCP_SILENCE_H
#define COMMON_TCP_SILENCE_H

#include <stdint.h>

/* While data or a probe awaits an answer, returns the time since the peer's kernel last gave one,
 * and otherwise 0. Call it every second: it also keeps the kernel from backing off its probes of a
 * peer that does not read, which needs Linux 6.15. */
uint32_t tcp_silence_ms(int fd);

#endif
