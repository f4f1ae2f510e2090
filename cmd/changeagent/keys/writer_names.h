/* writer_names.h - finds the name of the client that wrote a change.
 *
 * The log identifies a writer only by part of its public key (see writer_key_id). The name is
 * looked up in the cluster first, and then in the certificates that an authority has issued. */
#ifndef CMD_CHANGEAGENT_KEYS_WRITER_NAMES_H
#define CMD_CHANGEAGENT_KEYS_WRITER_NAMES_H

#include "authority/issued.h"
#include "delivery/diff/writer.h"

/* Set `cache.ca`, and zero the rest. */
struct writer_names {
    struct issued issued;
    struct writer_cache cache;
};

/* Loads the list of issued certificates from an authority's directory. No secret key is read.
 * Returns false after reporting an error on stderr. */
bool writer_names_read_authority(struct writer_names *names, const char *dir);
void writer_names_close(struct writer_names *names);

/* Returns the writer's name, which is borrowed until the next call, or `key_id` if no name is
 * known. */
struct span writer_names_find(struct writer_names *names, struct ca_bytes writer,
                              struct span key_id);

#endif
