#include "checkpointer/checkpointer_context.h"

#include "common/file.h"
#include "common/log.h"
#include "common/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SENT_BYTES_MAX = 4 << 20 };

void checkpointer_context_path(const struct checkpointer_context *context, const char *name,
                               char full[LOCAL_PATH_MAX])
{
    snprintf(full, LOCAL_PATH_MAX, "%s/%s", context->options->work, name);
}

enum err checkpointer_context_error(const struct checkpointer_context *context)
{
    const struct ca_error *error = ca_last_error(context->ca);
    return err_by_name(error->name, strlen(error->name));
}

/* ---- the directory -------------------------------------------------------------------------- */

static enum err take_work(struct checkpointer_context *context)
{
    const char *work = context->options->work;
    char path[LOCAL_PATH_MAX];
    checkpointer_context_path(context, "lock", path);
    if (mkdir(work, 0700) != 0 && errno != EEXIST)
        return local_file_failed(work);
    context->lock = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (context->lock < 0)
        return local_file_failed(path);
    if (flock(context->lock, LOCK_EX | LOCK_NB) != 0)
        return errno == EWOULDBLOCK ? ERR_LOCKED : local_file_failed(path);
    return ERR_NONE;
}

static void remove_unfinished(const struct checkpointer_context *context)
{
    static const char *const names[] = {"draft.sqlite", "packed.sqlite", "base.sqlite", "sent.new"};
    char path[LOCAL_PATH_MAX];
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        checkpointer_context_path(context, names[i], path);
        (void)unlink(path);
    }
}

/* Loads the table that tracks uploaded checkpoint files (sent_files.h). A corrupt table is not
 * fatal: at worst, old files remain in the store. */
static enum err load_sent(struct checkpointer_context *context)
{
    SCOPED(bytes) text = {0};
    char path[LOCAL_PATH_MAX];
    checkpointer_context_path(context, "sent", path);
    ssize_t size =
        file_read_start(path, (char *)bytes_reserve(&text, SENT_BYTES_MAX + 1), SENT_BYTES_MAX + 1);
    context->is_new = size < 0;
    if (size < 0)
        return errno == ENOENT ? ERR_NONE : local_file_failed(path);
    text.size = (size_t)size;
    if (sent_files_load(&context->sent, bytes_span(&text)) == ERR_NONE)
        return ERR_NONE;
    log_warn("sent_damaged", kv_text("file", path),
             kv_text("advice", "old files may remain in the store; check it manually"));
    context->sent.changed = true; /* rewrite the table with the lines that could be read */
    return ERR_NONE;
}

enum err checkpointer_context_open(struct checkpointer_context *context,
                                   const struct checkpointer_options *options)
{
    *context = (struct checkpointer_context){.options = options, .lock = -1};
    context->store.place = options->store_place;
    context->store.url = options->store_url;
    context->store.maker = options->maker;
    context->store.stale_s = (uint32_t)options->takeover_s;
    context->store.umask = umask(077);
    TRY(take_work(context));
    remove_unfinished(context);
    TRY(load_sent(context));
    TRY(url_transfer_open(&context->store.transfer, options->s3_region));
    context->store.transfer.store = options->store_place;
    return ERR_NONE;
}

void checkpointer_context_close(struct checkpointer_context *context)
{
    url_transfer_close(&context->store.transfer);
    sent_files_close(&context->sent);
    ca_close(context->ca);
    if (context->lock >= 0)
        close(context->lock);
    context->lock = -1;
    context->ca = NULL;
}

enum err checkpointer_context_save(struct checkpointer_context *context)
{
    SCOPED(bytes) text = {0};
    char path[LOCAL_PATH_MAX];
    if (!context->sent.changed)
        return ERR_NONE;
    checkpointer_context_path(context, "sent", path);
    sent_files_save(&context->sent, &text);
    if (file_replace(path, bytes_span(&text), 0600, 0) != ERR_NONE)
        return local_file_failed(path);
    context->sent.changed = false;
    return ERR_NONE;
}

/* ---- the cluster ---------------------------------------------------------------------------- */

enum err checkpointer_context_set_cluster(struct checkpointer_context *context, const char *text)
{
    struct cursor cursor;
    TRY(cursor_parse(SPAN_TEXT(text), &cursor));
    memcpy(context->cluster, cursor.cluster, sizeof context->cluster);
    context->history = cursor.history;
    hex_encode(cursor.cluster, sizeof cursor.cluster, context->prefix);
    memcpy(context->prefix + 2 * sizeof cursor.cluster, "/", 2);
    return ERR_NONE;
}

bool checkpointer_context_path_of(const struct checkpointer_context *context,
                                  const struct ca_checkpoint *listed,
                                  char path[CHECKPOINT_PATH_MAX])
{
    const char *url = context->options->store_url;
    checkpoint_path(context->cluster, SPAN_TEXT(listed->scope), listed->newest, listed->sha256,
                    path);
    return strncmp(listed->url, url, strlen(url)) == 0 && listed->url[strlen(url)] == '/' &&
           strcmp(listed->url + strlen(url) + 1, path) == 0;
}
