#include "storage/offline/retired_members.h"

#include "common/file.h"
#include "common/text.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Returns true if the data directory is a copy. The supervisor detects a copy only when it starts
 * the node, so this offline code checks the supervisor's file `identity/place` itself. That file
 * begins with its own inode number, or with 0 if inode numbers are not stable
 * (supervisor/copy_check.h). A copy is recognized because its actual inode number differs from the
 * recorded number. */
static bool is_copy(const char *data_dir)
{
    char path[PATH_MAX], text[32];
    struct stat info;
    path_join(path, sizeof path, data_dir, "identity/place");
    uint64_t inode = file_read_start(path, text, sizeof text) > 0 ? strtoull(text, NULL, 10) : 0;
    return inode != 0 && stat(path, &info) == 0 && info.st_ino != inode;
}

static void add_members(const struct new_history *new_history, struct former_members *list)
{
    const struct members *members = &new_history->members;
    for (uint32_t i = 0; i < members->count; i++) {
        const struct member *member = &members->at[i];
        struct former_member former = {.history = members->history,
                                       .successor = new_history->history,
                                       .incarnation = new_history->recovery.ballot.incarnation};
        memcpy(former.key, member->key, sizeof former.key);
        memcpy(former.endpoint, member->endpoint, sizeof former.endpoint);
        if (member_is_active(member) && former.endpoint[0] != '\0' &&
            memcmp(member->key, new_history->keys.public_key, KEY_SIZE) != 0)
            former_members_add(list, &former);
    }
}

/* Reuses the list written by an interrupted run of force-new-cluster. That run may already have
 * changed this node's incarnation, so that the node no longer appears to be a member. Returns false
 * if the list has no member of the history being replaced. */
static bool resume(const struct new_history *new_history, struct former_members *list)
{
    bool is_found = false;
    for (uint32_t i = 0; i < list->count; i++)
        if (list->at[i].history == new_history->members.history) {
            list->at[i].successor = new_history->history;
            is_found = true;
        }
    return is_found;
}

bool retired_members_list(const struct new_history *new_history, struct former_members *list)
{
    const char *data_dir = new_history->recovery.data_dir;
    former_members_read(list, data_dir);
    bool is_original = !is_copy(data_dir), retires = is_original && new_history->is_member;
    bool is_resumed = is_original && !retires && resume(new_history, list);
    if (!is_resumed && list->history != new_history->members.history)
        list->count = 0;
    list->history = new_history->history;
    if (retires)
        add_members(new_history, list);
    return retires || is_resumed;
}
