/* identity.h - the lock of the data directory, the directory of the ipc sockets, and the keys of
 * the node (S11, P5, Z7). */
#ifndef SUPERVISOR_IDENTITY_H
#define SUPERVISOR_IDENTITY_H

#include "common/credentials.h"

#include <limits.h>
#include <sys/types.h>

struct identity {
    int lock_fd;                            /* 0: not open */
    char data[PATH_MAX], run_dir[PATH_MAX]; /* absolute */
    pid_t lock_holder; /* after ERR_LOCKED: the process that holds the lock; 0: not known */
    struct keys keys;
    char name[CREDENTIALS_NAME_MAX + 1]; /* in the credentials; empty: there are none */
};

/* Creates the data directory if it is missing, and locks it. Waits at most wait_ms for the lock,
 * while `go_on` returns true.
 * ERR_LOCKED: another supervisor uses the directory.
 * ERR_CLOSED: go_on returned false.
 * ERR_CONFIG: the path is wrong.
 * ERR_SYSTEM: the log says why. */
MUST_USE enum err identity_lock(struct identity *identity, const char *data, uint64_t wait_ms,
                                bool (*go_on)(void *owner), void *owner);

/* Creates the directory of the sockets: `wanted`, else run/ in the data directory, or a directory
 * in /tmp if that path is too long for a socket (107 bytes). Takes rights of the group away.
 * ERR_DENIED: other users own the directory or can enter it. ERR_CONFIG, ERR_SYSTEM. */
MUST_USE enum err identity_make_run_dir(struct identity *identity, const char *wanted);

/* Makes the directory of the sockets anew if it was removed, as cleaners of /tmp do. The processes
 * then bind their sockets anew. */
void identity_keep_run_dir(const struct identity *identity);

/* Reads node id and keys. If they are missing, it creates them first, with the key in the
 * credentials: a server that lost its disk returns as itself. `credentials` may be NULL. Errors as
 * keys_open; ERR_CONFIG: the credentials cannot be used, and stderr says why. */
MUST_USE enum err identity_keys(struct identity *identity, const char *credentials);

/* Reads the credentials from which an existing node can get another key. ERR_CONFIG: it has that
 * key already, or they have no secret key. */
MUST_USE enum err identity_find_new_key(struct identity *identity, const char *path,
                                        struct credentials *credentials);

void identity_close(struct identity *identity);

#endif
