#include "cmd/changeagent/sync/directory.h"

#include "cmd/changeagent/print_text.h"
#include "common/clock.h"

#include <inttypes.h>
#include <unistd.h>

static enum err try_candidate(struct directory *directory, struct local_copy *copy,
                              struct version *candidate, struct failure *failure)
{
    const char *live = directory->live.path[0] != '\0' ? directory->live.path : NULL;
    TRY(version_set_begin(directory->state, candidate, directory->reload.command != NULL, failure));
    TRY(version_tree_build(copy, &directory->modes, live, directory->verified_ns, candidate->path));
    uint64_t built_ns = clock_wall_ns(NULL);
    TRY(hook_run(&directory->check, candidate->path, candidate->id, failure));
    if (access(candidate->path, F_OK) != 0)
        return failure_set(failure, ERR_REJECTED,
                           "check: it has removed $CHANGEAGENT_DIR, which it may only read");
    TRY(version_set_switch(directory->state, failure));
    directory->verified_ns = built_ns;
    return ERR_NONE;
}

static enum err replace_live(struct directory *directory, struct local_copy *copy, uint64_t id,
                             struct failure *failure)
{
    struct version candidate = {.id = id, .files = copy->rows};
    if (candidate.files == 0 && directory->live.files > 0 && !directory->allow_empty)
        return failure_set(failure, ERR_REJECTED,
                           "the prefix has no keys; to remove all files, use --allow-empty");
    enum err err = try_candidate(directory, copy, &candidate, failure);
    version_set_discard(directory->state);
    TRY(err);
    directory->live = candidate;
    print_stderr("sync: switched %s to change %" PRIu64, directory->state->target, id);
    if (candidate.files == 0 && !directory->allow_empty)
        print_stderr("sync: warning: the directory is empty, because no key begins with '%s'",
                     copy->options.prefix);
    return ERR_NONE;
}

enum err directory_update(struct directory *directory, struct local_copy *copy, uint64_t id,
                          struct failure *failure)
{
    struct version live;
    TRY(version_set_read_live(directory->state, &live, failure));
    if (strcmp(live.path, directory->live.path) != 0)
        copy->all_changed = true;
    if (copy->all_changed)
        directory->verified_ns = clock_wall_ns(NULL);
    directory->live = live;
    bool differs = live.path[0] == '\0' || live.files != copy->rows;
    if (!differs)
        TRY(version_tree_differs(copy, &directory->modes, live.path, &differs));
    if (differs)
        TRY(replace_live(directory, copy, id, failure));
    return local_copy_forget_changed(copy);
}

bool directory_is_intact(const struct directory *directory)
{
    struct version live;
    struct failure unused;
    return version_set_read_live(directory->state, &live, &unused) == ERR_NONE &&
           strcmp(live.path, directory->live.path) == 0 && access(live.path, F_OK) == 0;
}

bool directory_needs_reload(const struct directory *directory)
{
    return directory->reload.command != NULL && version_set_needs_reload(&directory->live);
}

enum err directory_reload(struct directory *directory, struct failure *failure)
{
    TRY(hook_run(&directory->reload, directory->state->target, directory->live.id, failure));
    version_set_mark_reloaded(&directory->live);
    return ERR_NONE;
}
