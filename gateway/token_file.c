#include "gateway/token_file.h"

#include "common/file.h"
#include "common/log.h"

#include <stdio.h>

/* Reads a file without checking its permissions, because a TLS key is commonly shared with a group
 * of services. */
static enum err read_text(const char *path, size_t max, struct bytes *text, const char **reason)
{
    return file_read(path, max, 0, text, reason) == ERR_NONE ? ERR_NONE : ERR_CONFIG;
}

enum err token_file_read_text(const char *option, const char *path, struct bytes *text)
{
    const char *reason;
    enum err err = read_text(path, TEXT_FILE_MAX, text, &reason);
    bytes_append(text, "", 1);
    if (err != ERR_NONE)
        fprintf(stderr, "changeagent-gateway: gateway/%s: %s: %s\n", option, path, reason);
    return err;
}

/* Reads and parses the token file. On failure, returns NULL with the reason in `wrong`. */
static struct tokens *load(const char *path, char wrong[TOKENS_WRONG_MAX])
{
    SCOPED(bytes) text = {0};
    const char *reason;
    struct tokens *tokens = bytes_zeroed(1, sizeof *tokens);
    enum err err = read_text(path, TOKEN_FILE_MAX, &text, &reason);
    if (err != ERR_NONE)
        snprintf(wrong, TOKENS_WRONG_MAX, "%s", reason);
    else
        err = tokens_read(tokens, bytes_span(&text), wrong);
    if (err == ERR_NONE)
        return tokens;
    tokens_close(tokens);
    bytes_free(tokens);
    return NULL;
}

enum err token_file_open(struct token_file *file, struct gateway *gateway)
{
    char wrong[TOKENS_WRONG_MAX];
    if (file->path == NULL)
        return ERR_NONE;
    (void)stat(file->path, &file->seen); /* if stat fails, load fails too and gives the reason */
    gateway->tokens = load(file->path, wrong);
    gateway->asks_for_token = true;
    if (gateway->tokens == NULL)
        fprintf(stderr, "changeagent-gateway: gateway/tokens: %s: %s\n", file->path, wrong);
    return gateway->tokens != NULL ? ERR_NONE : ERR_CONFIG;
}

static bool has_changed(struct token_file *file)
{
    struct stat now, *seen = &file->seen;
    if (stat(file->path, &now) != 0)
        return false; /* the file was removed or is being replaced; keep the old tokens */
    bool same = now.st_ino == seen->st_ino && now.st_size == seen->st_size &&
                now.st_mtim.tv_sec == seen->st_mtim.tv_sec &&
                now.st_mtim.tv_nsec == seen->st_mtim.tv_nsec;
    *seen = now;
    return !same;
}

void token_file_check(struct token_file *file, struct gateway *gateway)
{
    char wrong[TOKENS_WRONG_MAX];
    /* If the previous call reloaded the tokens, end the streams of outdated tokens a second time. A
     * stream that was still starting during that reload may have been missed. */
    if (file->has_new)
        ring_end(&gateway->ring, gateway->tokens);
    file->has_new = false;
    if (file->path == NULL || !has_changed(file))
        return;
    struct tokens *fresh = load(file->path, wrong);
    if (fresh == NULL) {
        log_error(
            "tokens_refused", kv_text("file", file->path), kv_text("reason", wrong),
            kv_text("advice", "the previous tokens remain in use until the file is corrected"));
        return;
    }
    pthread_mutex_lock(&gateway->tokens_lock);
    struct tokens *old = gateway->tokens;
    gateway->tokens = fresh;
    pthread_mutex_unlock(&gateway->tokens_lock);
    ring_end(&gateway->ring, fresh);
    file->has_new = true;
    log_info("tokens_read", kv_u64("tokens", fresh->count));
    tokens_close(old);
    bytes_free(old);
}
