/* clock.h - time and random numbers.
 *
 * Nothing else reads them. A pure core never calls these functions: time and seed are arguments. */
#ifndef COMMON_CLOCK_H
#define COMMON_CLOCK_H

#include <stddef.h>
#include <stdint.h>

uint64_t clock_now_ms(void);    /* CLOCK_BOOTTIME: includes the time that the machine sleeps */
uint64_t clock_now_us(void);    /* CLOCK_MONOTONIC */
uint64_t clock_thread_us(void); /* CPU time of the calling thread; costs a system call */
/* CLOCK_REALTIME, nanoseconds since 1970. *error_ns (may be NULL): the kernel's bound for the error
 * of this clock; 0: not known, because no time service keeps it right. */
uint64_t clock_wall_ns(uint64_t *error_ns);

/* Random bytes from the kernel. */
void random_fill(void *at, size_t size);
uint64_t random_u64(void); /* never 0 */

#endif
