/* writer_names.h - finds the name of the client that wrote a change.
 *
 * The log has only the key id of a writer (writer_key_id). The names come from the cluster, and
 * otherwise from the certificates that an authority has issued. */
#ifndef CMD_CHANGEAGENT_KEYS_WRITER_NAMES_H
#define CMD_CHANGEAGENT_KEYS_WRITER_NAMES_H

#include "cmd/changeagent/admin/issued.h"
#include "delivery/diff/writer.h"

/* Set `cache.ca`, and zero the rest. */
struct writer_names {
    struct issued issued;
    struct writer_cache cache;
};

/* Reads the names in the folder of an authority, but none of its secret keys. Returns false after
 * reporting an error on stderr. */
bool writer_names_read_authority(struct writer_names *names, const char *dir);
void writer_names_close(struct writer_names *names);

/* Returns the writer's name, which is borrowed until the next call, or `key_id` if no name is
 * known. */
struct span writer_names_find(struct writer_names *names, struct ca_bytes writer,
                              struct span key_id);

#endif
