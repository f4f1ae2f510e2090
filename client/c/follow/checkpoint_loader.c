#include "client/c/follow/checkpoint_loader.h"

#include "client/c/calls/checkpoint_reply.h"
#include "common/text.h"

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
        requests_start(loader->ca, loader->request, on_list, loader);
    }
    client_poll(loader->ca, wait_ms);
    return loader->failure != ERR_NONE ? loader->failure : ERR_BUSY;
}

/* ---- the files ------------------------------------------------------------------------------- */

/* First those of the scope, then those of all changes; the newest ones are in front. */
static struct ca_checkpoint *choose_next(struct checkpoint_loader *loader)
{
    uint32_t count = loader->list.count, end = loader->or_all ? 2 * count : count;
    while (loader->next < end) {
        const char *scope = loader->next < count ? loader->scope : "*";
        struct ca_checkpoint *checkpoint = &loader->list.at[loader->next++ % count];
        if (checkpoint->usable && strcmp(checkpoint->scope, scope) == 0)
            return checkpoint;
    }
    return NULL;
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

/* True: it does not matter which file it is. */
static bool is_about_copy(enum err err)
{
    return err != ERR_CORRUPT && err != ERR_NOT_FOUND && err != ERR_UNREACHABLE;
}

/* False: it is better to wait for the rest of this one. */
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
                            bool or_all, int fd, uint32_t node)
{
    *loader = (struct checkpoint_loader){
        .ca = ca, .scope = scope, .or_all = or_all, .fd = fd, .node = node};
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
