/* awaited_puts.h - PURE: the puts of one key that were rejected at a limit and will be sent again.
 *
 * A limit has room again as soon as an earlier write ends. The puts that were in flight behind a
 * rejected one would then overtake it. So its connection can make no other put until it has sent
 * that one again. A client may also give up, which is why this lasts only for a limited time. */
#ifndef API_CORE_AWAITED_PUTS_H
#define API_CORE_AWAITED_PUTS_H

#include "protocol/message_limits.h"

enum { AWAITED_PUTS_MAX = 16, AWAITED_PUTS_KEEP_MS = 2000 };

struct awaited_put {
    uint64_t connection, until_ms;
    uint8_t txid[TXID_SIZE];
};

/* Zeroed is empty. */
struct awaited_puts {
    struct awaited_put at[AWAITED_PUTS_MAX];
    uint64_t until_ms; /* the latest of them all */
};

/* Call this only after awaited_puts_allow has returned true. It does nothing if there is no room.
 */
void awaited_puts_add(struct awaited_puts *puts, uint64_t connection, const uint8_t txid[TXID_SIZE],
                      uint64_t now_ms);

/* Returns false if the connection must send another put first. Removes the put if it is that one.
 */
bool awaited_puts_allow(struct awaited_puts *puts, uint64_t connection,
                        const uint8_t txid[TXID_SIZE], uint64_t now_ms);

#endif
