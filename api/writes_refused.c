/* writes_refused.c - what consensus has refused: was that the only copy of the write? */
#include "api/internal.h"

#include <stdio.h>

/* Lends the put or the abort with this txid if exactly one copy of both together is under way: a
 * refusal does not say which one it means. */
static struct pending_write *find_only_copy(struct api *api, const uint8_t *txid)
{
    struct pending_write *put = pending_writes_find(&api->pending_writes, txid);
    if (api->pending_aborts.count == 0)
        return put != NULL && put->copies == 1 ? put : NULL;
    struct pending_write *abort = pending_writes_find(&api->pending_aborts, txid);
    uint32_t puts = put != NULL ? put->copies : 0, aborts = abort != NULL ? abort->copies : 0;
    if (puts + aborts != 1)
        return NULL;
    return puts == 1 ? put : abort;
}

void writes_refuse_unless_done(struct api *api, struct pending_write *write, enum err err,
                               struct span detail)
{
    struct entry entry;
    api->counters.puts_refused += write->waiter_count;
    if (entry_decode(bytes_span(&write->record), &entry) == ERR_NONE)
        for (uint32_t i = 0; i < write->waiter_count; i++)
            outcomes_look_up_refused(api, &write->waiters[i], &entry, err, detail);
    write->waiter_count = 0;
    writes_refuse(api, write, err, NULL);
}

/* Consensus refused one copy before it reached a log. If it was the only one, the write was not
 * done; another copy may still succeed. Without a leader the write waits for the next one. */
static void refuse_copy(struct api *api, const uint8_t *txid, enum err err, struct span detail)
{
    char text[512 + 1];
    struct pending_write *write = find_only_copy(api, txid);
    if (write == NULL)
        return;
    if (err == ERR_NO_LEADER) {
        write->copies = 0;
        return;
    }
    if (err == ERR_REJECTED) {
        writes_refuse_unless_done(api, write, err, detail);
        return;
    }
    snprintf(text, sizeof text, "%.*s", (int)detail.size, (const char *)detail.data);
    writes_refuse(api, write, err, detail.size > 0 ? text : NULL);
}

enum err writes_on_refused(void *owner, uint32_t neighbour, const struct message *message)
{
    struct span txids = message->refused.txids, name = message->refused.error;
    enum err err = err_by_name((const char *)name.data, name.size);
    for (size_t at = 0; at + TXID_SIZE <= txids.size; at += TXID_SIZE)
        refuse_copy(owner, txids.data + at, err, message->refused.detail);
    return ERR_NONE;
}
