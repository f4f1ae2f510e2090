#include "checkpointer/state_build.h"

#include "checkpointer/state_reader.h"
#include "common/log.h"

#include <stdio.h>

void made_file_of(const struct checkpointer_context *context, const struct ca_checkpoint *listed,
                  struct made_file *made)
{
    *made =
        (struct made_file){.newest = listed->newest, .bytes = listed->bytes, .rows = listed->rows};
    size_t size = checkpoint_path(context->cluster, SPAN_TEXT(listed->scope), listed->newest,
                                  listed->sha256, made->path);
    size_t store = strlen(listed->url) - size - 1;
    memcpy(made->sha256, listed->sha256, sizeof made->sha256);
    memcpy(made->by, listed->by, sizeof made->by);
    if (store < sizeof made->url)
        memcpy(made->url, listed->url, store);
}

struct build {
    struct checkpointer_context *context;
    const char *scope;
    struct ca_head head;
    struct state_reader reader;
    struct checkpoint_writer file;
    struct checkpoint_about about;
    struct made_file *made;
};

/* ---- the file ------------------------------------------------------------------------------- */

static void name_after_head(struct build *build)
{
    struct made_file *made = build->made;
    *made = (struct made_file){.id = build->head.id};
    memcpy(made->hash, build->head.hash, sizeof made->hash);
    snprintf(made->history, sizeof made->history, "%016llx",
             (unsigned long long)build->about.history);
    snprintf(made->by, sizeof made->by, "%s", build->context->options->maker);
    snprintf(made->url, sizeof made->url, "%s", build->context->options->store_url);
}

/* Writes the final file, and moves it to its permanent path in the work directory. */
static enum err finish(struct build *build)
{
    struct made_file *made = build->made;
    char packed[LOCAL_PATH_MAX], place[LOCAL_PATH_MAX];
    checkpointer_context_path(build->context, "packed.sqlite", packed);
    name_after_head(build);
    TRY(checkpoint_writer_write(&build->file, &build->about, packed));
    TRY(local_file_sum(packed, made->sha256, &made->bytes));
    made->newest = build->about.id;
    made->rows = build->about.rows;
    checkpoint_path(build->context->cluster, SPAN_TEXT(build->scope), made->newest, made->sha256,
                    made->path);
    checkpointer_context_path(build->context, made->path, place);
    TRY(local_file_make_parents(place));
    return rename(packed, place) == 0 ? ERR_NONE : local_file_failed(place);
}

/* Builds the file from the checkpoint `base` plus the reader's changes. If `base` is NULL, starts
 * from an empty state. */
static enum err build_on(struct build *build, const char *base)
{
    char draft[LOCAL_PATH_MAX];
    checkpointer_context_path(build->context, "draft.sqlite", draft);
    enum err err = checkpoint_writer_open(&build->file, draft, base);
    if (err == ERR_NONE)
        err = state_reader_copy(&build->reader, &build->file);
    if (err == ERR_NONE)
        err = finish(build);
    checkpoint_writer_close(&build->file);
    local_file_remove(draft);
    return err;
}

/* ---- from a listed checkpoint --------------------------------------------------------------- */

/* Finds or downloads an intact local copy of the file of the checkpoint `listed`, and writes its
 * path to `copy`. Sets *was_read if the file had to be downloaded. A successful download shows that
 * consumers can read the file too. */
static enum err find_copy(struct build *build, const struct ca_checkpoint *listed,
                          char copy[LOCAL_PATH_MAX], bool *was_read)
{
    struct checkpointer_context *context = build->context;
    char path[CHECKPOINT_PATH_MAX], directory[LOCAL_PATH_MAX];
    uint8_t sha256[32];
    uint64_t bytes;
    checkpoint_path(context->cluster, SPAN_TEXT(listed->scope), listed->newest, listed->sha256,
                    path);
    checkpointer_context_path(context, path, copy);
    *was_read = false;
    if (local_file_sum(copy, sha256, &bytes) == ERR_NONE &&
        memcmp(sha256, listed->sha256, sizeof sha256) == 0)
        return ERR_NONE;
    *was_read = true;
    snprintf(directory, sizeof directory, "%.*s", (int)(strrchr(copy, '/') - copy), copy);
    checkpointer_context_path(context, "base.sqlite", copy);
    TRY(file_store_fetch(&context->store, listed->url, listed->sha256, listed->bytes, copy));
    local_file_remove_others(directory, NULL); /* remove older checkpoints to free their space */
    return ERR_NONE;
}

/* Reuses the file of the earlier checkpoint `listed` for the new checkpoint, because nothing has
 * changed in the scope. `is_stored` is true if consumers can already read the file. Otherwise the
 * file is later uploaded to this checkpointer's store. */
static void use_again(struct build *build, const struct ca_checkpoint *listed, bool is_stored)
{
    struct made_file *made = build->made, own;
    name_after_head(build);
    own = *made;
    made_file_of(build->context, listed, made);
    made->id = own.id;
    made->is_stored = is_stored;
    memcpy(made->hash, own.hash, sizeof made->hash);
    memcpy(made->history, own.history, sizeof made->history);
    if (!is_stored) {
        memcpy(made->by, own.by, sizeof made->by);
        memcpy(made->url, own.url, sizeof made->url);
    }
}

/* Builds the new checkpoint on top of `listed`. An error for which is_lost() is true means that
 * `listed` cannot be used as a base. */
static enum err build_from(struct build *build, const struct ca_checkpoint *listed)
{
    char copy[LOCAL_PATH_MAX];
    bool found, was_read;
    TRY(state_reader_open(&build->reader, &build->head, listed->id, &found));
    if (!found && file_store_has(&build->context->store, listed->url, listed->bytes)) {
        use_again(build, listed, true);
        return ERR_NONE;
    }
    enum err err = find_copy(build, listed, copy, &was_read);
    if (err != ERR_NONE)
        log_warn("base_unreadable", kv_text("scope", build->scope), kv_text("url", listed->url),
                 kv_text("reason", build->context->store.transfer.reason));
    else if (found)
        err = build_on(build, copy);
    else
        use_again(build, listed, was_read);
    if (was_read)
        local_file_remove(copy);
    return err;
}

/* ---- from the log or the collection --------------------------------------------------------- */

static enum err build_from_log(struct build *build)
{
    bool found;
    TRY(state_reader_open(&build->reader, &build->head, 0, &found));
    return build_on(build, NULL);
}

/* Requests the head of the log repeatedly until its id is at least `least`, because a reply may
 * come from a node that lags behind the node that served the earlier reads. */
static enum err read_head(struct build *build, uint64_t least)
{
    do {
        if (ca_head(build->context->ca, &build->head) != CA_OK)
            return checkpointer_context_error(build->context);
        if (build->head.id < least)
            ca_poll(build->context->ca, 10);
    } while (build->head.id < least);
    return ERR_NONE;
}

/* Builds the file from a scan of the current keys. */
static enum err build_from_keys(struct build *build)
{
    char draft[LOCAL_PATH_MAX];
    uint64_t since, until;
    bool found;
    checkpointer_context_path(build->context, "draft.sqlite", draft);
    log_info("collection_read", kv_text("scope", build->scope),
             kv_text("reason", "the log was trimmed, and no earlier checkpoint can be read"));
    enum err err = checkpoint_writer_open(&build->file, draft, NULL);
    if (err == ERR_NONE)
        err = state_reader_copy_keys(&build->reader, &build->file, &since, &until);
    if (err == ERR_NONE)
        err = read_head(build, until);
    if (err == ERR_NONE)
        err = state_reader_open(&build->reader, &build->head, since, &found);
    if (err == ERR_NONE)
        err = state_reader_copy(&build->reader, &build->file);
    if (err == ERR_NONE)
        err = finish(build);
    checkpoint_writer_close(&build->file);
    local_file_remove(draft);
    return err;
}

static bool is_lost(enum err err)
{
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT || err == ERR_TRUNCATED || err == ERR_VERSION;
}

static enum err choose_base(struct build *build, const struct ca_checkpoints *listed, bool patient)
{
    for (uint32_t i = 0; i < listed->count; i++) {
        const struct ca_checkpoint *checkpoint = &listed->at[i];
        if (strcmp(checkpoint->scope, build->scope) != 0 || !checkpoint->usable)
            continue;
        build->about.id = 0;
        enum err err = build_from(build, checkpoint);
        bool skips = is_lost(err) || (err == ERR_UNREACHABLE && !patient);
        if (!skips)
            return err;
    }
    build->about.id = 0;
    enum err err = listed->first_id <= 1 ? build_from_log(build) : ERR_TRUNCATED;
    return err == ERR_TRUNCATED ? build_from_keys(build) : err;
}

enum err state_build(struct checkpointer_context *context, const char *scope,
                     const struct ca_checkpoints *listed, const struct ca_head *head, bool patient,
                     struct made_file *made)
{
    struct build build = {
        .context = context,
        .scope = scope,
        .head = *head,
        .about = {.scope = scope},
        .made = made,
    };
    struct cursor cursor;
    build.reader = (struct state_reader){.ca = context->ca, .scope = scope, .about = &build.about};
    TRY(cursor_parse(SPAN_TEXT(head->cursor), &cursor));
    memcpy(build.about.cluster, cursor.cluster, sizeof build.about.cluster);
    build.about.history = cursor.history;
    enum err err = choose_base(&build, listed, patient);
    state_reader_close(&build.reader);
    if (err != ERR_NONE)
        *made = (struct made_file){0};
    return err;
}
