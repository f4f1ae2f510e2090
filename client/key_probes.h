/* key_probes.h - reads several keys at the cost of one or two round trips. It is not part of the
 * library's interface. */
#ifndef CLIENT_KEY_PROBES_H
#define CLIENT_KEY_PROBES_H

#include "client/changeagent.h"

/* Set `key`, and zero the rest. The caller closes the page. */
struct key_probe {
    struct ca_bytes
        key;       /* at another address than the other probes' keys; empty: it stays unknown */
    bool is_known; /* false: a read has failed, and the other members mean nothing */
    bool is_absent;
    struct ca_page *page; /* the value, or of an absent key the first page of its history */
};

/* Values come from the node's own state, which may be out of date. Histories are linearizable, and
 * have no data. Returns CA_TIMEOUT or CA_NO_LEADER; other errors only leave a key unknown. */
enum ca_code key_probes_read(struct ca *ca, struct key_probe *probes, uint32_t count);

/* The same, but reads the history of every key, and no value. A read that meets a limit of the
 * client is not repeated, and leaves its key unknown. */
enum ca_code key_probes_read_histories(struct ca *ca, struct key_probe *probes, uint32_t count);

#endif
