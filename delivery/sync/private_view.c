#include "delivery/sync/private_view.h"

#include "common/file.h"
#include "common/text.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

static bool write_text(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_written = file_write_all(fd, SPAN_TEXT(text));
    return close(fd) == 0 && is_written;
}

static bool unshare_mounts(void)
{
    char users[32], groups[32];
    snprintf(users, sizeof users, "%u %u 1", geteuid(), geteuid());
    snprintf(groups, sizeof groups, "%u %u 1", getegid(), getegid());
    if (unshare(CLONE_NEWNS) == 0)
        return true;
    return unshare(CLONE_NEWUSER | CLONE_NEWNS) == 0 &&
           write_text("/proc/self/setgroups", "deny") && write_text("/proc/self/uid_map", users) &&
           write_text("/proc/self/gid_map", groups);
}

/* The synced directory is a symbolic link into versions/, and nothing can be mounted on a link.
 * This function therefore mounts a tmpfs over versions/, recreates the link's target in the tmpfs,
 * and bind-mounts the candidate version on that target. The tmpfs hides the candidate's own path,
 * so the candidate is first mounted at a temporary path. */
bool private_view_enter(const struct private_view *view)
{
    char versions[PATH_MAX];
    const char *aside = view->state->temporary;
    path_join(versions, sizeof versions, view->state->path, "versions");
    return unshare_mounts() && mount("none", "/", "none", MS_REC | MS_SLAVE, NULL) == 0 &&
           mount(view->candidate, aside, "none", MS_BIND, NULL) == 0 &&
           mount("tmpfs", versions, "tmpfs", 0, "mode=0755") == 0 &&
           mkdir(view->linked, S_IRWXU) == 0 &&
           mount(aside, view->linked, "none", MS_BIND, NULL) == 0;
}
