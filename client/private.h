/* private.h - functions of the client library for programs of this project that use one handle for
 * unrelated clients. They are not exported, and this header is not installed. */
#ifndef CLIENT_PRIVATE_H
#define CLIENT_PRIVATE_H

#include "client/changeagent.h"

/* Later reads no longer wait for the changes that this handle has seen. After a restore, those may
 * not exist any more. */
void seen_forget(struct ca *ca);

/* Takes a put out of the pipeline, so that it neither waits for other puts nor delays them while it
 * waits for a retry. Unlike the option `spread`, this keeps the puts at one node. Call it with the
 * number of a put that has just begun, before the next ca_poll. */
void put_order_waive(struct ca *ca, uint64_t number);

/* Ends a put at this time of clock_now_ms, which is before its timeout. If a quota would delay it
 * until then, it fails immediately with E_QUOTA, and *retry_after_ms, which must stay valid until
 * the put has finished, gets the delay. Call it as put_order_waive. */
void put_limit_wait(struct ca *ca, uint64_t number, uint64_t deadline_ms, uint64_t *retry_after_ms);

/* Later calls of ca_list and ca_scan ask the node to end each page after about this much work, and
 * add the CPU time that it reports to *cpu_us. A node may do neither. 0 asks for nothing. */
void reads_limit_time(struct ca *ca, uint64_t limit_us, uint64_t *cpu_us);

#endif
