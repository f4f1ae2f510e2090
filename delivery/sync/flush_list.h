/* flush_list.h - makes new files and directories durable.
 *
 * A few files are synced one by one, which does not wait for the writes of other programs. For
 * many, one sync of the whole file system is faster. */
#ifndef DELIVERY_SYNC_FLUSH_LIST_H
#define DELIVERY_SYNC_FLUSH_LIST_H

#include "common/bytes.h"

/* Zeroed is empty. */
struct flush_list {
    struct bytes names; /* each ends with a NUL */
    uint64_t count;
};

void flush_list_add(struct flush_list *list, const char *name);

/* The names are relative to `directory_fd`, which must have been opened before the files were
 * written, or their write errors may be missed. Returns false with errno set. */
bool flush_list_sync(const struct flush_list *list, int directory_fd);

void flush_list_close(struct flush_list *list);

#endif
