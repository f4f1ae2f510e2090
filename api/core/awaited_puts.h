/* awaited_puts.h - PURE: tracks the puts that were rejected because their client had reached a
 * limit, and that the client is expected to send again.
 *
 * A client drops below its limit as soon as an earlier write finishes. Puts that were sent after a
 * rejected put could then be accepted before the rejected put is retried. To prevent this, no other
 * put is accepted from the connection until the rejected put is sent again. The restriction expires
 * after a while, because the client may give up. */
#ifndef API_CORE_AWAITED_PUTS_H
#define API_CORE_AWAITED_PUTS_H

#include "protocol/message_limits.h"

enum { AWAITED_PUTS_MAX = 16, AWAITED_PUTS_KEEP_MS = 2000 };

struct awaited_put {
    uint64_t connection, until_ms;
    uint8_t txid[TXID_SIZE];
};

/* A zeroed struct is an empty table. */
struct awaited_puts {
    struct awaited_put at[AWAITED_PUTS_MAX];
    uint64_t until_ms; /* the latest `until_ms` in `at` */
};

/* Records a rejected put, unless the table is full. Call this only after awaited_puts_allow has
 * returned true. */
void awaited_puts_add(struct awaited_puts *puts, uint64_t connection, const uint8_t txid[TXID_SIZE],
                      uint64_t now_ms);

/* Returns false if the connection must first resend a different put. If `txid` is the awaited put,
 * removes it from the table. */
bool awaited_puts_allow(struct awaited_puts *puts, uint64_t connection,
                        const uint8_t txid[TXID_SIZE], uint64_t now_ms);

#endif
