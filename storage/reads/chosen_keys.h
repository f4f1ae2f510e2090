/* chosen_keys.h - finds the keys that a scan_at selects by its `keys` or its `suffix`. */
#ifndef STORAGE_READS_CHOSEN_KEYS_H
#define STORAGE_READS_CHOSEN_KEYS_H

#include "storage/reads/read_service.h"

/* Adds them to `keys`. The search for a suffix reads only the index of state.db. If it runs out of
 * time, `reached` is the key up to which it is complete. Returns ERR_BAD_REQUEST, or the errors of
 * store_step. */
enum err chosen_keys_find(struct read_service *service, const struct message_read_past *request,
                          struct string_table *keys, struct bytes *reached);

#endif
