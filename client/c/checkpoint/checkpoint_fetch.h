/* checkpoint_fetch.h - downloads and verifies the file of a checkpoint in small steps.
 *
 * An interrupted download resumes where it stopped, even if an earlier process began it. */
#ifndef CLIENT_C_CHECKPOINT_CHECKPOINT_FETCH_H
#define CLIENT_C_CHECKPOINT_CHECKPOINT_FETCH_H

#include "client/c/checkpoint/checkpoint_http.h"
#include "client/operate.h"
#include "common/hash.h"

struct checkpoint_fetch {
    const struct ca_checkpoint *checkpoint; /* borrowed */
    int fd;                                 /* descriptor of the local copy; borrowed */
    int source;                             /* descriptor of the source for a file:// URL, or -1 */
    struct checkpoint_http *http;
    uint32_t silence_ms;   /* timeout for a server that sends no data */
    uint64_t heard_ms;     /* when data last arrived, or the request started */
    uint64_t begin;        /* value of `size` when the current request started */
    uint64_t size, hashed; /* bytes copied so far, and bytes hashed so far */
    struct sha256_state hash;
    bool has_old; /* the copy began with existing bytes, which may belong to another file */
    bool has_new; /* this fetch has added bytes to the copy */
    uint32_t restarts;
    uint32_t failures; /* consecutive failures with no data received in between */
    uint64_t pause_ms; /* earliest time for the next attempt */
    char reason[256];  /* description of the last failure */
};

/* Starts a download into `fd`. If `resumes` is true, the existing content of `fd` is assumed to be
 * the start of the file. */
void checkpoint_fetch_open(struct checkpoint_fetch *fetch, const struct ca_checkpoint *checkpoint,
                           int fd, bool resumes, uint32_t silence_ms);

/* Continues the download, and waits up to wait_ms for data. Returns ERR_BUSY while it is in
 * progress, and ERR_NONE once the copy is complete and has the SHA-256 given in `checkpoint`.
 *
 * Fails with ERR_CORRUPT if the file's size or hash is wrong, ERR_NOT_FOUND if it does not exist,
 * ERR_UNREACHABLE if its server fails or denies access, ERR_NOSPACE or ERR_IO if the copy cannot be
 * written, ERR_UNSUPPORTED if libcurl is unavailable, or ERR_NOMEM. */
MUST_USE enum err checkpoint_fetch_step(struct checkpoint_fetch *fetch, uint32_t wait_ms);

void checkpoint_fetch_close(struct checkpoint_fetch *fetch); /* does not close `fd` */

#endif
