/* flush_list.h - makes new files and directories durable.
 *
 * If the list is short, each file is synced with fsync(), which avoids waiting for the writes of
 * other programs. If the list is long, a single syncfs() of the whole file system is used, because
 * it is faster. */
#ifndef DELIVERY_SYNC_FLUSH_LIST_H
#define DELIVERY_SYNC_FLUSH_LIST_H

#include "common/bytes.h"

/* A zeroed struct is an empty list. */
struct flush_list {
    struct bytes names; /* concatenated NUL-terminated names */
    uint64_t count;
};

void flush_list_add(struct flush_list *list, const char *name);

/* Syncs the listed files and directories, whose names are relative to `directory_fd`. That
 * descriptor must have been opened before the files were written, or write errors may be missed. On
 * failure, returns false with errno set. */
bool flush_list_sync(const struct flush_list *list, int directory_fd);

void flush_list_close(struct flush_list *list);

#endif
