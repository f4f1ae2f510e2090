/* key_probes.h - reads several keys at the cost of one or two round trips. It is not part of the
 * library's interface. */
#ifndef CLIENT_KEY_PROBES_H
#define CLIENT_KEY_PROBES_H

#include "client/changeagent.h"

/* One key to read, and the result. The caller sets `key`, zeroes the other members, and closes
 * `page` afterwards. */
struct key_probe {
    /* Replies are matched to probes by the pointer `key.data`, so each probe needs a different
     * pointer. An empty key is skipped, and its `is_known` stays false. */
    struct ca_bytes key;
    bool is_known; /* false if a read failed; `is_absent` and `page` are then meaningless */
    bool is_absent;
    /* The key's value or, if the key is absent, the first page of its history. */
    struct ca_page *page;
};

/* Reads the value of each key, and the history of each absent key. Values come from the node's own
 * state, which may be out of date. Histories are linearizable, and omit the values. Returns
 * CA_TIMEOUT or CA_NO_LEADER; other errors only leave `is_known` false for the affected key. */
enum ca_code key_probes_read(struct ca *ca, struct key_probe *probes, uint32_t count);

/* Like key_probes_read, but reads the history of every key, and no values. A read that fails with
 * E_BUSY or E_QUOTA is not retried, and leaves `is_known` false for its key. */
enum ca_code key_probes_read_histories(struct ca *ca, struct key_probe *probes, uint32_t count);

#endif
