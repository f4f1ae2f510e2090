#include "delivery/sync/directory.h"

#include "client/program/print_text.h"
#include "delivery/sync/shared_files.h"
#include "delivery/sync/tree_walk.h"
#include "common/clock.h"
#include "common/text.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* One attempt to bring the directory to a state. */
struct update {
    struct directory *directory;
    struct local_copy *copy;
    struct failure *failure;
    struct file_modes modes;
    uint64_t keys; /* those that become files */
    struct version candidate;
    bool differs, is_trial;
    bool has_manifest; /* of the live version */
    uint64_t built_ns;
    /* For the render command. Both are in the temporary directory, which no other user can enter,
     * so a file is safe until the command has set its mode. */
    char source[PATH_MAX], output[PATH_MAX];
};

static struct hook_call call_for(const struct directory *directory, const char *path, uint64_t id)
{
    return (struct hook_call){
        .poll = directory->poll, .keepalive = directory->keepalive, .directory = path, .id = id};
}

/* ---- edits ----------------------------------------------------------------------------------- */

static void set_live(struct directory *directory, const struct version *live)
{
    if (strcmp(live->path, directory->live.path) != 0) {
        directory->switches++;
        directory->edits = (struct edits){0};
    }
    directory->live = *live;
}

static void log_edits(const struct directory *directory, const struct version *replaced)
{
    struct edits edits;
    (void)manifest_compare(replaced->path, &directory->ignored, true, &edits);
}

/* A version must go live even if there is no room for its manifest. */
static void record(const struct directory *directory, const struct version *version)
{
    if (!manifest_write(version->path, directory->live.path))
        print_stderr(
            "sync: warning: edits will not be noticed: %s: cannot write %s" MANIFEST_SUFFIX,
            strerror(errno), version->path);
}

/* ---- comparing ------------------------------------------------------------------------------- */

static bool has_foreign_entries(const struct version *live)
{
    struct tree_size size;
    return !tree_walk_count(live->path, &size) || size.files != live->files ||
           size.empty_directories > 0;
}

static enum err compare_keys(struct update *update)
{
    const struct version *live = &update->directory->live;
    update->candidate.files = update->keys;
    update->differs = live->path[0] == '\0' || live->files != update->keys ||
                      update->directory->edits.has_directory ||
                      (update->copy->all_changed && has_foreign_entries(live));
    if (update->differs)
        return ERR_NONE;
    return version_tree_differs(update->copy, &update->modes, live->path, &update->differs);
}

/* Takes away both paths that the render command was given. A link that depends on one of them, by
 * whatever route, then loses its target. */
static enum err detach_output(struct update *update)
{
    SCOPED(bytes) links = {0};
    char path[2 * PATH_MAX];
    if (!tree_walk_list_links(update->output, &links))
        return failure_set_errno(update->failure, "read", "the output of --render");
    if (links.size == 0)
        return ERR_NONE;
    snprintf(path, sizeof path, "%s.done", update->output);
    if (!tree_walk_remove(update->source) || rename(update->output, path) != 0)
        return failure_set_errno(update->failure, "move", "the output of --render");
    span_to_string(update->output, sizeof update->output, SPAN_TEXT(path));
    for (size_t at = 0; at < links.size; at += strlen((const char *)links.data + at) + 1) {
        const char *name = (const char *)links.data + at + strlen("./");
        if (access(path_join(path, sizeof path, update->output, name), F_OK) != 0)
            return failure_set(
                update->failure, ERR_REJECTED,
                "render: a link points into $CHANGEAGENT_SOURCE or $CHANGEAGENT_DIR, "
                "which are temporary; copy the file, or link within the output by a relative path: "
                "%s",
                name);
    }
    return ERR_NONE;
}

static const char *tried_source(const struct directory *directory, char path[PATH_MAX])
{
    return path_join(path, PATH_MAX, directory->state->temporary, "tried");
}

/* The output of the render command may vary, so a promotion keeps the one that was tried. Only the
 * first update after a trial can be its promotion. */
static bool take_tried_source(const struct update *update)
{
    const struct directory *directory = update->directory;
    char path[PATH_MAX];
    tried_source(directory, path);
    bool is_same = directory->live.path[0] != '\0' &&
                   strcmp(directory->live.path, directory->prepared.path) == 0 &&
                   tree_walk_equal(path, update->source);
    (void)tree_walk_remove(path);
    return is_same;
}

static enum err render_and_compare(struct update *update)
{
    const struct directory *directory = update->directory;
    struct hook_call call = call_for(directory, update->output, update->candidate.id);
    struct tree_size size;
    char name[32];
    path_join(update->source, sizeof update->source, directory->state->temporary, "source");
    /* The children of a killed `sync` may still write to the path that they were given. */
    snprintf(name, sizeof name, "output-%016" PRIx64, random_u64());
    path_join(update->output, sizeof update->output, directory->state->temporary, name);
    TRY(version_tree_write(update->copy, &update->modes, update->source));
    if (take_tried_source(update))
        return ERR_NONE;
    if (mkdir(update->output, update->modes.directory) != 0)
        return failure_set_errno(update->failure, "create", update->output);
    call.source = update->source;
    TRY(hook_run(&directory->render, &call, update->failure));
    if (!tree_walk_unlock(update->output) || !tree_walk_count(update->output, &size))
        return failure_set_errno(update->failure, "read", "the output of --render");
    TRY(detach_output(update));
    update->candidate.files = size.files;
    update->differs = !tree_walk_equal(update->output, directory->live.path);
    return ERR_NONE;
}

/* ---- replacing ------------------------------------------------------------------------------- */

static enum err check_not_empty(const struct update *update)
{
    if (update->directory->live.files == 0 || update->directory->allow_empty)
        return ERR_NONE;
    if (update->keys == 0)
        return failure_set(update->failure, ERR_CONFIG,
                           "the prefix has no keys; to remove all files, use --allow-empty");
    if (update->candidate.files == 0)
        return failure_set(update->failure, ERR_REJECTED,
                           "render: it has written no files to $CHANGEAGENT_DIR; to remove all "
                           "files, use --allow-empty");
    return ERR_NONE;
}

static enum err build(struct update *update)
{
    const struct directory *directory = update->directory;
    const char *path = update->candidate.path;
    const char *live = directory->live.path[0] != '\0' ? directory->live.path : NULL;
    if (directory->render.command == NULL)
        return version_tree_build(update->copy, &update->modes, live, directory->verified_ns, path);
    if (rename(update->output, path) != 0 || !tree_walk_sync(path))
        return failure_set_errno(update->failure, "create", path);
    return ERR_NONE;
}

static enum err check(const struct update *update)
{
    const struct directory *directory = update->directory;
    const struct state_dir *state = directory->state;
    const struct version *candidate = &update->candidate;
    struct version linked = directory->live;
    const struct private_view view = {state, candidate->path, linked.path};
    struct hook_call call = call_for(
        directory, directory->check_at_dir ? state->target : candidate->path, candidate->id);
    call.view = directory->check_at_dir ? &view : NULL;
    call.live = directory->check_at_dir ? NULL : state->target;
    if (directory->check_at_dir && linked.path[0] == '\0')
        TRY(version_set_link_placeholder(state, &linked, update->failure));
    TRY(hook_run(&directory->check, &call, update->failure));
    if (access(candidate->path, F_OK) != 0)
        return failure_set(update->failure, ERR_REJECTED,
                           "check: it has removed $CHANGEAGENT_DIR, which it may only read");
    return ERR_NONE;
}

static enum err build_and_check(struct update *update)
{
    struct directory *directory = update->directory;
    TRY(check_not_empty(update));
    TRY(version_set_begin(directory->state, &update->candidate, directory->reload.command != NULL,
                          update->failure));
    TRY(build(update));
    if (update->is_trial && directory->render.command == NULL &&
        !shared_files_separate(update->candidate.path))
        return failure_set_errno(update->failure, "copy the files of", update->candidate.path);
    update->built_ns = clock_wall_ns(NULL);
    record(directory, &update->candidate);
    return check(update);
}

static enum err replace_live(struct update *update)
{
    struct directory *directory = update->directory;
    enum err err = build_and_check(update);
    if (err == ERR_NONE)
        err = version_set_switch(directory->state, update->failure);
    version_set_discard(directory->state);
    TRY(err);
    directory->verified_ns = update->built_ns;
    /* The files may also have been edited while the check was running. */
    if (directory->edits.count > 0 || directory->check.command != NULL ||
        directory->render.command != NULL)
        log_edits(directory, &directory->live);
    set_live(directory, &update->candidate);
    print_stderr("sync: switched %s to change %" PRIu64, directory->state->target,
                 directory->live.id);
    if (update->keys == 0 && !directory->allow_empty)
        print_stderr("sync: warning: the directory is empty, because no key begins with '%s'",
                     update->copy->options.prefix);
    return ERR_NONE;
}

/* Finds out whether the copy differs from the live version. */
static enum err update_open(struct update *update, struct directory *directory,
                            struct local_copy *copy, uint64_t id, struct failure *failure)
{
    const struct file_modes *modes = &directory->modes;
    mode_t allowed = directory->state->allowed;
    *update = (struct update){
        .directory = directory,
        .copy = copy,
        .failure = failure,
        .modes = {modes->plain & allowed, modes->executable & allowed, modes->directory & allowed},
        .candidate.id = id};
    struct version live;
    TRY(version_set_read_live(directory->state, &live, failure));
    bool has_moved = strcmp(live.path, directory->live.path) != 0;
    if (has_moved && directory->live.path[0] != '\0')
        print_stderr("sync: %s no longer points to change %" PRIu64, directory->state->target,
                     directory->live.id);
    set_live(directory, &live);
    update->has_manifest =
        manifest_compare(live.path, &directory->ignored, false, &directory->edits);
    if (has_moved || !update->has_manifest || directory->edits.count > 0)
        copy->all_changed = true;
    if (copy->all_changed)
        directory->verified_ns = clock_wall_ns(NULL);
    TRY(version_tree_count(copy, &update->keys));
    return directory->render.command != NULL ? render_and_compare(update) : compare_keys(update);
}

static void update_close(struct update *update)
{
    (void)tree_walk_remove(update->source);
    (void)tree_walk_remove(update->output);
}

static enum err bring_to_copy(struct directory *directory, struct local_copy *copy, uint64_t id,
                              struct failure *failure)
{
    SCOPED(update) update = {0};
    TRY(update_open(&update, directory, copy, id, failure));
    if (update.differs) {
        TRY(replace_live(&update));
    } else if (!update.has_manifest || directory->edits.count > 0) {
        record(directory, &directory->live); /* the edits have been published */
        directory->edits = (struct edits){0};
    }
    return local_copy_forget_changed(copy);
}

static enum err prepare(struct directory *directory, struct local_copy *copy, uint64_t id,
                        struct failure *failure)
{
    SCOPED(update) update = {0};
    char path[PATH_MAX];
    directory->prepared = (struct version){0};
    TRY(update_open(&update, directory, copy, id, failure));
    if (directory->live.path[0] == '\0')
        return failure_set(failure, ERR_IO, "another program has removed %s",
                           directory->state->target);
    update.is_trial = true;
    if (update.differs)
        TRY(build_and_check(&update));
    if (update.differs && directory->render.command != NULL)
        TRY(version_tree_write(copy, &update.modes, tried_source(directory, path)));
    directory->prepared = update.candidate;
    return ERR_NONE;
}

static enum err try_prepared(struct directory *directory, struct failure *failure)
{
    const struct state_dir *state = directory->state;
    if (directory->prepared.path[0] == '\0')
        return ERR_NONE;
    enum err err =
        version_set_mark_good(state, &directory->live, directory->reload.command != NULL, failure);
    if (err == ERR_NONE)
        err = version_set_switch(state, failure);
    version_set_discard(state);
    TRY(err);
    log_edits(directory, &directory->live);
    set_live(directory, &directory->prepared);
    return ERR_NONE;
}

static enum err revert(struct directory *directory, struct failure *failure)
{
    struct failure unused;
    struct version live;
    TRY(version_set_revert(directory->state, failure));
    /* The next update reports a directory that cannot be read. */
    if (version_set_read_live(directory->state, &live, &unused) != ERR_NONE)
        live = (struct version){0};
    if (strcmp(live.path, directory->live.path) != 0)
        log_edits(directory, &directory->live);
    set_live(directory, &live);
    return ERR_NONE;
}

/* ---- the public functions -------------------------------------------------------------------- */

enum err directory_update(struct directory *directory, struct local_copy *copy, uint64_t id,
                          struct failure *failure)
{
    keepalive_set(directory->keepalive, true);
    enum err err = bring_to_copy(directory, copy, id, failure);
    keepalive_set(directory->keepalive, false);
    return err;
}

enum err directory_prepare(struct directory *directory, struct local_copy *copy, uint64_t id,
                           struct failure *failure)
{
    keepalive_set(directory->keepalive, true);
    enum err err = prepare(directory, copy, id, failure);
    keepalive_set(directory->keepalive, false);
    return err;
}

enum err directory_try(struct directory *directory, struct failure *failure)
{
    keepalive_set(directory->keepalive, true);
    enum err err = try_prepared(directory, failure);
    keepalive_set(directory->keepalive, false);
    return err;
}

enum err directory_revert(struct directory *directory, struct failure *failure)
{
    keepalive_set(directory->keepalive, true);
    enum err err = revert(directory, failure);
    keepalive_set(directory->keepalive, false);
    return err;
}

bool directory_is_intact(const struct directory *directory)
{
    struct version live;
    struct failure unused;
    return version_set_read_live(directory->state, &live, &unused) == ERR_NONE &&
           strcmp(live.path, directory->live.path) == 0 && access(live.path, F_OK) == 0;
}

void directory_find_edits(struct directory *directory)
{
    struct edits *edits = &directory->edits;
    if (directory->live.path[0] == '\0')
        return;
    keepalive_set(directory->keepalive, true);
    if (directory_is_intact(directory))
        (void)manifest_compare(directory->live.path, &directory->ignored, false, edits);
    else
        *edits = (struct edits){.count = 1, .first = "the directory was removed or replaced"};
    keepalive_set(directory->keepalive, false);
}

bool directory_needs_reload(const struct directory *directory)
{
    return directory->reload.command != NULL && version_set_needs_reload(&directory->live);
}

enum err directory_reload(struct directory *directory, struct failure *failure)
{
    struct hook_call call = call_for(directory, directory->state->target, directory->live.id);
    call.ignored_stops = directory->ignored_stops;
    TRY(hook_run(&directory->reload, &call, failure));
    version_set_mark_reloaded(&directory->live);
    return ERR_NONE;
}

enum err directory_check_health(struct directory *directory, struct hook_poll poll,
                                struct failure *failure)
{
    struct hook_call call = call_for(directory, directory->state->target, directory->live.id);
    call.poll = poll;
    return hook_run(&directory->health, &call, failure);
}
