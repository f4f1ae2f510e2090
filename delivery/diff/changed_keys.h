/* changed_keys.h - the keys that a comparison has to read, if they are few. */
#ifndef DELIVERY_DIFF_CHANGED_KEYS_H
#define DELIVERY_DIFF_CHANGED_KEYS_H

#include "client/changeagent.h"
#include "common/string_table.h"

/* A set of keys that fits into one request. Zeroed, it is empty. */
struct changed_keys {
    struct string_table table;
    struct bytes array; /* see changed_keys_array */
};

void changed_keys_close(struct changed_keys *keys);

/* Returns false if the set has no room for the key. So do the next two, also after any error. */
bool changed_keys_add(struct changed_keys *keys, struct span key);

/* Adds the keys under `prefix` that have changed between two points with an id and a history. */
bool changed_keys_add_from_log(struct changed_keys *keys, struct ca *ca, const char *prefix,
                               const struct ca_point *one, const struct ca_point *other);

/* Adds the markers (prefix_marker.h) that are under `prefix` at a point, and still exist. */
bool changed_keys_add_markers(struct changed_keys *keys, struct ca *ca, const char *prefix,
                              struct ca_point point);

/* Returns the set as a msgpack array, which is valid until the next call. */
struct ca_bytes changed_keys_array(struct changed_keys *keys);

#endif
