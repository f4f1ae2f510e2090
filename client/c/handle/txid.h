/* txid.h - random ids for writes.
 *
 * They are drawn from a pool, because a system call for each would cost more than the rest of the
 * work for a write. */
#ifndef CLIENT_C_HANDLE_TXID_H
#define CLIENT_C_HANDLE_TXID_H

#include <stddef.h>
#include <stdint.h>

struct txid_pool;

/* NULL is a valid result: then txid_draw makes a system call each time. */
struct txid_pool *txid_open(void);
void txid_close(struct txid_pool *pool); /* NULL is fine */

/* Two processes never draw the same id: a fork empties the pool of the child. */
void txid_draw(struct txid_pool *pool, uint8_t *txid, size_t size);

#endif
