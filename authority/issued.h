/* issued.h - the file in which an authority records its certificates, indexed by name and key.
 *
 * A line is STATE ROLE NAME PUBLICKEY END CERTIFICATE LIFETIME. END is the expiry time. LIFETIME is
 * in seconds, and may be missing. Keys are compared by their first 16 bytes, because a revocation
 * covers all keys that begin with these bytes. A function that fails has reported the reason on
 * stderr. */
#ifndef AUTHORITY_ISSUED_H
#define AUTHORITY_ISSUED_H

#include "client/operate.h"
#include "common/string_table.h"
#include "protocol/log/certificate.h"

enum { ISSUED_END_SIZE = 21 };

/* A parsed line. Its spans point into the text of the file. */
struct issued_line {
    bool revoked, is_removed;
    struct span role, name, key, certificate, lifetime;
    const struct issued_line *older; /* the previous line with the same name, or NULL */
};

/* A zeroed struct is empty. */
struct issued {
    struct bytes text;
    struct issued_line *lines;
    size_t line_count;
    struct string_table names, keys;
    /* The lookup entries for each name and key, indexed like `names` and `keys`. */
    struct bytes by_name, by_key;
    struct bytes added; /* lines that are not yet in `text` */
    /* True if lines were marked as revoked or removed, and `text` does not reflect that yet. */
    bool has_marks;
};

/* Reads DIR/issued. A file of 2 GiB or more is rejected without being read. */
bool issued_open(struct issued *issued, const char *dir);
void issued_close(struct issued *issued);

/* Returns the newest line of a name, or NULL. */
const struct issued_line *issued_find(const struct issued *issued, struct span name);

/* issued_find_key returns the first line with the public key `key`. issued_find_key_start returns
 * the first line whose public key begins with `start`. Both return NULL if there is no match. */
const struct issued_line *issued_find_key(const struct issued *issued, struct span key);
const struct issued_line *issued_find_key_start(const struct issued *issued, struct span start);

/* Returns true if any line with this key is revoked. */
bool issued_is_revoked(const struct issued *issued, const uint8_t key[KEY_SIZE]);

/* Adds a line for a certificate. The lookup functions find it only after issued_merge. */
void issued_add(struct issued *issued, const struct certificate *certificate, struct span text,
                uint64_t lifetime_s);

/* Appends the lines from issued_add to the text, and rebuilds the index. This function and
 * issued_add_lost invalidate all pointers to lines. */
void issued_merge(struct issued *issued);

/* Inserts a placeholder line for a public key whose certificate is not recorded, so that the key
 * can be revoked. `until` is the expiry time to assume for the certificate. */
void issued_add_lost(struct issued *issued, struct span name, const uint8_t key[KEY_SIZE],
                     uint64_t until);

/* Marks one of the lines as revoked. */
void issued_revoke(struct issued *issued, const struct issued_line *line);

/* Marks the lines of the keys that a cluster has revoked, and adds a placeholder line for each key
 * that is not on record. Invalidates all pointers to lines. */
void issued_revoke_all(struct issued *issued, const struct ca_revocations *revoked);

/* Marks all lines with this name as removed, so that issued_save omits them. */
void issued_remove(struct issued *issued, struct span name);

/* Replaces DIR/issued atomically and durably. The new file reflects all additions, revocations and
 * removals. Afterwards, `issued` is empty. */
bool issued_save(struct issued *issued, const char *dir);

/* Prints seconds since 1970 as a date with time, in UTC. */
void issued_print_end(uint64_t until, char text[ISSUED_END_SIZE]);

#endif
