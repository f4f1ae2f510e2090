#include "client/c/follow/checkpoint_loader.h"

#include "client/c/calls/checkpoint_reply.h"
#include "common/text.h"
#include "protocol/log/certificate.h"
#include "protocol/log/filter.h"

#include <stdio.h>

static void note_failure(struct checkpoint_loader *loader, enum err err, const char *reason)
{
    loader->failure = err;
    span_to_string(loader->reason, sizeof loader->reason, SPAN_TEXT(reason));
}

/* ---- the list -------------------------------------------------------------------------------- */

static void on_list(struct ca *ca, struct client_request *request, const struct message *reply)
{
    struct checkpoint_loader *loader = request->owner;
    const struct ca_error *error = &request->result.error;
    loader->request = NULL;
    loader->is_listed = true;
    if (reply == NULL) {
        note_failure(loader, err_by_name(error->name, strlen(error->name)), error->detail);
        return;
    }
    enum err err = checkpoint_reply_copy(&loader->list, reply);
    if (err != ERR_NONE)
        note_failure(loader, err, err_sentence(err));
}

static enum err request_list(struct checkpoint_loader *loader, uint32_t wait_ms)
{
    if (loader->request == NULL) {
        loader->request = requests_open(loader->ca, MESSAGE_CHECKPOINTS);
        if (loader->request == NULL)
            return ERR_NOMEM;
        loader->request->preferred = loader->node;
        loader->request->message.checkpoints.for_tags =
            loader->scope == NULL && loader->tags->count > 0;
        requests_start(loader->ca, loader->request, on_list, loader);
    }
    client_poll(loader->ca, wait_ms);
    return loader->failure != ERR_NONE ? loader->failure : ERR_BUSY;
}

/* ---- the files ------------------------------------------------------------------------------- */

static bool covers(const char *scope, const struct texts *terms)
{
    bool has_all = terms->count > 0;
    for (uint32_t i = 0; i < terms->count; i++)
        has_all = has_all && filter_term_matches(SPAN_TEXT(scope), terms->at[i]);
    return has_all || strcmp(scope, "*") == 0;
}

/* Returns true if a checkpoint of this scope can serve the request. Read access to the scope need
 * not be checked here, because a node lists only the scopes that the client may read. */
static bool is_wanted(const struct checkpoint_loader *loader, const char *scope)
{
    if (loader->scope != NULL)
        return strcmp(scope, loader->scope) == 0;
    SCOPED(bytes) body = {.soft = true};
    struct certificate own;
    const char *text = credentials_renewal_certificate(loader->ca), *reason;
    bool uses_permissions =
        loader->tags->count == 0 && text != NULL &&
        certificate_read_text(SPAN_TEXT(text), &body, &own, &reason) == ERR_NONE && !own.read.all;
    return covers(scope, uses_permissions ? &own.read.list : loader->tags);
}

/* Returns a rank that is higher for narrower scopes. Scopes that cover the same tag are nested. The
 * exact tag is the narrowest scope. Among scopes that end in a wildcard, a longer path is
 * narrower. */
static size_t narrowness(const char *scope)
{
    size_t size = strlen(scope);
    return size > 0 && scope[size - 1] == '*' ? size : SIZE_MAX;
}

/* Returns the newest usable checkpoint of the narrowest suitable scope, or NULL. This relies on the
 * checkpoints of each scope being listed newest first. */
static struct ca_checkpoint *choose_next(struct checkpoint_loader *loader)
{
    struct ca_checkpoint *best = NULL;
    for (uint32_t i = 0; i < loader->list.count; i++) {
        struct ca_checkpoint *each = &loader->list.at[i];
        if (each->usable && is_wanted(loader, each->scope) &&
            (best == NULL || narrowness(each->scope) > narrowness(best->scope)))
            best = each;
    }
    return best;
}

static enum err begin_next(struct checkpoint_loader *loader)
{
    loader->checkpoint = choose_next(loader);
    if (loader->checkpoint == NULL)
        return loader->failure != ERR_NONE ? loader->failure : ERR_NOT_FOUND;
    checkpoint_fetch_open(&loader->fetch, loader->checkpoint, loader->fd,
                          loader->failure == ERR_NONE, loader->ca->options.timeout_ms);
    return ERR_BUSY;
}

/* Returns true if the error is local, so that trying another checkpoint would not help. */
static bool is_about_copy(enum err err)
{
    return err != ERR_CORRUPT && err != ERR_NOT_FOUND && err != ERR_UNREACHABLE;
}

/* Returns true if the next checkpoint should be tried. If the server became unreachable after
 * sending some data, it is better to wait and resume the same file. */
static bool is_next_better(const struct checkpoint_fetch *fetch, enum err err)
{
    return err != ERR_UNREACHABLE || !fetch->has_new;
}

void checkpoint_loader_reject(struct checkpoint_loader *loader, enum err err, const char *reason)
{
    char line[1024];
    snprintf(line, sizeof line, "%s: %s", reason, loader->checkpoint->url);
    client_log(loader->ca, "checkpoint not loaded:", line);
    note_failure(loader, err, line);
    checkpoint_fetch_close(&loader->fetch);
    loader->checkpoint->usable = false;
    loader->checkpoint = NULL;
}

static enum err load(struct checkpoint_loader *loader, uint32_t wait_ms)
{
    enum err err = checkpoint_fetch_step(&loader->fetch, wait_ms);
    if (err == ERR_BUSY || err == ERR_NONE)
        return err;
    if (is_about_copy(err)) {
        note_failure(loader, err, loader->fetch.reason);
        return err;
    }
    checkpoint_loader_reject(loader, err == ERR_NOT_FOUND ? ERR_UNREACHABLE : err,
                             loader->fetch.reason);
    return is_next_better(&loader->fetch, err) ? ERR_BUSY : loader->failure;
}

enum err checkpoint_loader_step(struct checkpoint_loader *loader, uint32_t wait_ms)
{
    if (!loader->is_listed)
        return request_list(loader, wait_ms);
    return loader->checkpoint == NULL ? begin_next(loader) : load(loader, wait_ms);
}

enum ca_code checkpoint_loader_code(enum err err)
{
    if (err == ERR_NOT_FOUND)
        return CA_NOT_FOUND;
    if (err == ERR_NOMEM)
        return CA_NOMEM;
    return err_retryable(err) && err != ERR_NOSPACE ? CA_TIMEOUT : CA_REFUSED;
}

/* ---- open and close -------------------------------------------------------------------------- */

void checkpoint_loader_open(struct checkpoint_loader *loader, struct ca *ca, const char *scope,
                            const struct texts *tags, int fd, uint32_t node)
{
    *loader =
        (struct checkpoint_loader){.ca = ca, .scope = scope, .tags = tags, .fd = fd, .node = node};
    loader->fetch.source = -1;
}

void checkpoint_loader_close(struct checkpoint_loader *loader)
{
    if (loader->request != NULL)
        requests_cancel(loader->ca, loader->request);
    if (loader->checkpoint != NULL)
        checkpoint_fetch_close(&loader->fetch);
    ca_checkpoints_close(&loader->list);
    *loader = (struct checkpoint_loader){0};
}
