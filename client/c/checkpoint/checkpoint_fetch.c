#include "client/c/checkpoint/checkpoint_fetch.h"

#include "client/c/checkpoint/shared_library.h"
#include "common/clock.h"
#include "common/text.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SLICE = 4 << 20, BUFFER = 64 << 10, FAILURES_MAX = 3, RESTARTS_MAX = 3, PAUSE_MS = 500 };

static enum err fail(struct checkpoint_fetch *fetch, enum err err, const char *reason)
{
    snprintf(fetch->reason, sizeof fetch->reason, "%s",
             reason != NULL && *reason != '\0' ? reason : err_sentence(err));
    return err;
}

/* Appends data to the local file. Bytes beyond the checkpoint's expected size are dropped; the hash
 * check detects a wrong file. */
static enum err append(void *owner, struct span data)
{
    struct checkpoint_fetch *fetch = owner;
    uint64_t missing = fetch->checkpoint->bytes - fetch->size;
    size_t size = data.size < missing ? data.size : missing;
    for (size_t done = 0; done < size;) {
        ssize_t more = pwrite(fetch->fd, data.data + done, size - done, (off_t)fetch->size);
        if (more < 0 && errno == EINTR)
            continue;
        if (more <= 0)
            return fail(fetch, errno == ENOSPC || errno == EDQUOT ? ERR_NOSPACE : ERR_IO,
                        strerror(errno));
        fetch->has_new = true;
        done += (size_t)more;
        fetch->size += (size_t)more;
    }
    return ERR_NONE;
}

/* ---- from a file of this machine ------------------------------------------------------------- */

/* Extracts the path from a file:// URL, and decodes its percent escapes. */
static void decode_path(const char *url, char *path, size_t capacity)
{
    size_t size = 0;
    for (const char *at = url + strlen("file://"); *at != '\0' && size + 1 < capacity; at++) {
        int high = at[0] == '%' ? hex_digit((uint8_t)at[1]) : -1;
        int low = high >= 0 ? hex_digit((uint8_t)at[2]) : -1;
        path[size] = *at;
        if (low >= 0) {
            path[size] = (char)(high << 4 | low);
            at += 2;
        }
        size++;
    }
    path[size] = '\0';
}

static enum err open_source(struct checkpoint_fetch *fetch)
{
    char path[sizeof fetch->checkpoint->url];
    struct stat stat;
    decode_path(fetch->checkpoint->url, path, sizeof path);
    fetch->source = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fetch->source < 0 || fstat(fetch->source, &stat) != 0)
        return fail(fetch, errno == ENOENT ? ERR_NOT_FOUND : ERR_UNREACHABLE, strerror(errno));
    if (!S_ISREG(stat.st_mode) || (uint64_t)stat.st_size != fetch->checkpoint->bytes)
        return fail(fetch, ERR_CORRUPT, "the file does not have the size that was listed");
    return ERR_NONE;
}

static enum err copy_slice(struct checkpoint_fetch *fetch)
{
    uint8_t buffer[BUFFER];
    for (uint64_t end = fetch->size + SLICE; fetch->size < end;) {
        ssize_t got = pread(fetch->source, buffer, sizeof buffer, (off_t)fetch->size);
        if (got < 0)
            return fail(fetch, ERR_UNREACHABLE, strerror(errno));
        if (got == 0 || fetch->size == fetch->checkpoint->bytes)
            return ERR_BUSY;
        TRY(append(fetch, SPAN(buffer, (size_t)got)));
    }
    return ERR_BUSY;
}

/* ---- from a web server ----------------------------------------------------------------------- */

/* Discards the copy and restarts the download from the beginning. */
static enum err begin_again(struct checkpoint_fetch *fetch)
{
    if (++fetch->restarts > RESTARTS_MAX)
        return ERR_UNREACHABLE;
    fetch->has_old = false;
    fetch->size = fetch->hashed = 0;
    sha256_begin(&fetch->hash);
    checkpoint_http_close(fetch->http);
    fetch->http = NULL;
    return ftruncate(fetch->fd, 0) == 0 ? ERR_BUSY : fail(fetch, ERR_IO, strerror(errno));
}

/* Handles a transfer that ended before the file was complete. As long as each connection delivers
 * some data, the next connection is opened immediately. */
static enum err on_end(struct checkpoint_fetch *fetch, enum err err)
{
    bool may_help = err == ERR_NONE || err == ERR_UNREACHABLE;
    if (err == ERR_NONE)
        (void)fail(fetch, err, "the server sent only a part of the file");
    else if (err != ERR_NOSPACE && err != ERR_IO)
        (void)fail(fetch, err, checkpoint_http_reason(fetch->http));
    checkpoint_http_close(fetch->http);
    fetch->http = NULL;
    if (err == ERR_GAP && fetch->size > 0)
        return begin_again(fetch);
    if (!may_help)
        return err == ERR_GAP || err == ERR_DENIED ? ERR_UNREACHABLE : err;
    if (++fetch->failures > FAILURES_MAX)
        return ERR_UNREACHABLE;
    fetch->pause_ms = fetch->failures > 1 ? clock_now_ms() + PAUSE_MS : 0;
    return ERR_BUSY;
}

/* Handles a server that has stopped sending. The request is retried only if it delivered some
 * data. */
static enum err on_silence(struct checkpoint_fetch *fetch)
{
    checkpoint_http_close(fetch->http);
    fetch->http = NULL;
    (void)fail(fetch, ERR_UNREACHABLE, "the server is not sending data");
    return fetch->size > fetch->begin ? ERR_BUSY : ERR_UNREACHABLE;
}

static enum err call_server(struct checkpoint_fetch *fetch, uint64_t now)
{
    fetch->heard_ms = now;
    fetch->begin = fetch->size;
    enum err err =
        checkpoint_http_open(&fetch->http, fetch->checkpoint->url, fetch->size, append, fetch);
    if (err == ERR_NONE)
        return ERR_NONE;
    return fail(fetch, err, err == ERR_UNSUPPORTED ? NO_CURL_TEXT : NULL);
}

static enum err receive(struct checkpoint_fetch *fetch, uint32_t wait_ms)
{
    uint64_t now = clock_now_ms();
    if (now < fetch->pause_ms) {
        uint64_t left = fetch->pause_ms - now;
        (void)poll(NULL, 0, left < wait_ms ? (int)left : (int)wait_ms);
        return ERR_BUSY;
    }
    if (fetch->http == NULL)
        TRY(call_server(fetch, now));
    if (checkpoint_http_awaits_keys(fetch->http))
        fetch->heard_ms = now;
    uint64_t before = fetch->size;
    enum err err = checkpoint_http_step(fetch->http, wait_ms);
    if (fetch->size > before) {
        fetch->failures = 0;
        fetch->heard_ms = now;
    }
    if (err == ERR_BUSY && now >= fetch->heard_ms + fetch->silence_ms)
        return on_silence(fetch);
    bool is_whole = fetch->size == fetch->checkpoint->bytes;
    return err == ERR_BUSY || is_whole ? ERR_BUSY : on_end(fetch, err);
}

/* ---- both ------------------------------------------------------------------------------------ */

/* Hashes the next part of the downloaded data by reading it back from the local file. This is
 * cheap, because data that was just written is still in the page cache. */
static enum err hash_slice(struct checkpoint_fetch *fetch)
{
    uint8_t buffer[BUFFER];
    for (uint64_t end = fetch->hashed + SLICE;
         fetch->hashed < end && fetch->hashed < fetch->size;) {
        uint64_t left = fetch->size - fetch->hashed;
        ssize_t got = pread(fetch->fd, buffer, left < BUFFER ? left : BUFFER, (off_t)fetch->hashed);
        if (got <= 0)
            return fail(fetch, ERR_IO,
                        got < 0 ? strerror(errno)
                                : "the local copy was truncated during the download");
        sha256_add(&fetch->hash, SPAN(buffer, (size_t)got));
        fetch->hashed += (uint64_t)got;
    }
    return ERR_BUSY;
}

static enum err compare(struct checkpoint_fetch *fetch)
{
    uint8_t hash[HASH_SIZE];
    sha256_end(&fetch->hash, hash);
    if (memcmp(hash, fetch->checkpoint->sha256, sizeof hash) == 0)
        return ftruncate(fetch->fd, (off_t)fetch->size) == 0 ? ERR_NONE
                                                             : fail(fetch, ERR_IO, strerror(errno));
    if (fetch->has_old)
        return begin_again(fetch);
    return fail(fetch, ERR_CORRUPT, "the file does not have the SHA-256 that was listed");
}

void checkpoint_fetch_open(struct checkpoint_fetch *fetch, const struct ca_checkpoint *checkpoint,
                           int fd, bool resumes, uint32_t silence_ms)
{
    struct stat stat;
    *fetch = (struct checkpoint_fetch){
        .checkpoint = checkpoint, .fd = fd, .source = -1, .silence_ms = silence_ms};
    sha256_begin(&fetch->hash);
    fetch->has_old = resumes && fstat(fd, &stat) == 0 && stat.st_size > 0;
    if (fetch->has_old && (uint64_t)stat.st_size <= checkpoint->bytes)
        fetch->size = (uint64_t)stat.st_size;
}

enum err checkpoint_fetch_step(struct checkpoint_fetch *fetch, uint32_t wait_ms)
{
    bool is_local = strncmp(fetch->checkpoint->url, "file://", strlen("file://")) == 0;
    enum err err = ERR_BUSY;
    if (is_local && fetch->source < 0)
        TRY(open_source(fetch));
    if (fetch->size < fetch->checkpoint->bytes)
        err = is_local ? copy_slice(fetch)
                       : receive(fetch, fetch->hashed < fetch->size ? 0 : wait_ms);
    if (err == ERR_BUSY)
        err = hash_slice(fetch);
    return err == ERR_BUSY && fetch->hashed == fetch->checkpoint->bytes ? compare(fetch) : err;
}

void checkpoint_fetch_close(struct checkpoint_fetch *fetch)
{
    checkpoint_http_close(fetch->http);
    if (fetch->source >= 0)
        close(fetch->source);
    fetch->http = NULL;
    fetch->source = -1;
}
