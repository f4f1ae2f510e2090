#include "checkpointer/listed_files.h"

#include "common/log.h"

#include <poll.h>

/* ---- what is no longer needed --------------------------------------------------------------- */

struct listed_paths {
    char (*texts)[CHECKPOINT_PATH_MAX];
    const char **at;
    uint32_t count;
};

static void listed_paths_close(struct listed_paths *paths)
{
    bytes_free(paths->texts);
    bytes_free(paths->at);
}

/* Collects the paths of all files in the cluster's list of checkpoints. Each file that is in our
 * store is also added to the table of sent files, even if another checkpointer uploaded it. Any
 * checkpointer that uses the store can therefore delete the file once it has left the list. */
static void find_paths(struct checkpointer_context *context, const struct ca_checkpoints *listed,
                       uint64_t now, struct listed_paths *paths)
{
    paths->texts = bytes_zeroed(listed->count + 1, sizeof *paths->texts);
    paths->at = bytes_zeroed(listed->count + 1, sizeof *paths->at);
    for (uint32_t i = 0; i < listed->count; i++) {
        char *path = paths->texts[paths->count];
        if (checkpointer_context_path_of(context, &listed->at[i], path))
            (void)!sent_files_add(&context->sent, path, now);
        paths->at[paths->count++] = path;
    }
}

static void verify_if_listed(struct checkpointer_context *context, const char *path);

enum err listed_files_clean(struct checkpointer_context *context,
                            const struct ca_checkpoints *listed, uint64_t now)
{
    SCOPED(listed_paths) paths = {0};
    char path[CHECKPOINT_PATH_MAX];
    const char *expired;
    find_paths(context, listed, now, &paths);
    if (context->is_new && context->sent.count > 0)
        log_warn("work_is_new", kv_text("work", context->options->work),
                 kv_text("advice", "the store has checkpoints, but `work` has no record of them; "
                                   "keep this directory between runs, or old files are never "
                                   "deleted"));
    context->is_new = false;
    sent_files_update(&context->sent, context->prefix, paths.at, paths.count, now);
    while ((expired = sent_files_expired(&context->sent, context->prefix, now,
                                         context->options->takeover_s)) != NULL) {
        memcpy(path, expired, sizeof path);
        if (file_store_delete(&context->store, path) != ERR_NONE) {
            log_warn("delete_failed", kv_text("store", context->store.place), kv_text("path", path),
                     kv_text("reason", context->store.transfer.reason));
            if (sent_files_add(&context->sent, path, now) == ERR_NONE)
                continue; /* the deletion is retried after takeover_s */
        }
        log_info("file_deleted", kv_text("path", path));
        sent_files_remove(&context->sent, path);
        verify_if_listed(context, path);
    }
    return checkpointer_context_save(context);
}

/* ---- what consumers cannot load ------------------------------------------------------------- */

static enum err read_listed(struct checkpointer_context *context,
                            const struct ca_checkpoint *listed)
{
    return file_store_fetch(&context->store, listed->url, listed->sha256, listed->bytes, NULL);
}

static bool is_lost(enum err err)
{
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT;
}

/* Uploads a listed file again if the work directory has an intact copy. Returns true on success. */
static bool send_again(struct checkpointer_context *context, const struct ca_checkpoint *listed)
{
    char path[CHECKPOINT_PATH_MAX], from[LOCAL_PATH_MAX];
    uint8_t sha256[32];
    uint64_t bytes;
    if (!checkpointer_context_path_of(context, listed, path))
        return false;
    checkpointer_context_path(context, path, from);
    return local_file_sum(from, sha256, &bytes) == ERR_NONE &&
           memcmp(sha256, listed->sha256, sizeof sha256) == 0 &&
           file_store_put(&context->store, path, from) == ERR_NONE &&
           file_store_compare(&context->store, listed->url, from) == ERR_NONE;
}

static bool drop(struct checkpointer_context *context, const struct ca_checkpoint *listed)
{
    enum ca_code code = ca_checkpoint_drop(context->ca, NULL, listed->scope, listed->id, NULL);
    if (code != CA_OK && code != CA_NOT_FOUND) {
        log_warn("record_failed", kv_text("scope", listed->scope), kv_text("record", "drop"),
                 kv_text("reason", ca_last_error(context->ca)->detail));
        return false;
    }
    log_warn("checkpoint_dropped", kv_text("scope", listed->scope), kv_u64("id", listed->id),
             kv_text("url", listed->url));
    return true;
}

static bool verify(struct checkpointer_context *context, const struct ca_checkpoint *listed,
                   uint64_t pause_ms)
{
    enum err err = read_listed(context, listed);
    if (is_lost(err)) { /* retry, because the file may have been in the middle of being replaced */
        (void)poll(NULL, 0, (int)pause_ms);
        err = read_listed(context, listed);
    }
    if (err == ERR_NONE)
        return true;
    log_error(is_lost(err) ? "file_damaged" : "url_failed", kv_text("scope", listed->scope),
              kv_text("url", listed->url), kv_text("reason", context->store.transfer.reason));
    if (!is_lost(err))
        return false;
    if (!send_again(context, listed))
        return drop(context, listed);
    log_info("file_sent_again", kv_text("scope", listed->scope), kv_text("url", listed->url));
    return true;
}

bool listed_files_verify(struct checkpointer_context *context, const struct ca_checkpoints *listed,
                         bool was_restored, uint64_t pause_ms)
{
    char path[CHECKPOINT_PATH_MAX];
    bool fine = true;
    for (uint32_t i = 0; i < listed->count; i++)
        if (strcmp(listed->at[i].by, context->options->maker) == 0 ||
            (was_restored && checkpointer_context_path_of(context, &listed->at[i], path)))
            fine = verify(context, &listed->at[i], pause_ms) && fine;
    return fine;
}

/* Called after the file at `path` was deleted. If the file was added to the list of checkpoints
 * again in the meantime, verifies and repairs it. */
static void verify_if_listed(struct checkpointer_context *context, const char *path)
{
    struct ca_checkpoints listed;
    char other[CHECKPOINT_PATH_MAX];
    if (ca_checkpoints(context->ca, &listed) != CA_OK)
        return;
    for (uint32_t i = 0; i < listed.count; i++)
        if (checkpointer_context_path_of(context, &listed.at[i], other) && strcmp(path, other) == 0)
            (void)verify(context, &listed.at[i], 0);
    ca_checkpoints_close(&listed);
}
