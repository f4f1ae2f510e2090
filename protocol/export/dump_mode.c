#include "protocol/export/dump_mode.h"

#include "protocol/log/private_mark.h"

#include <errno.h>
#include <sys/stat.h>

void dump_mode_restrict(FILE *file, const struct change *change, bool *has_warned)
{
    struct stat status;
    if (!private_mark_is_in(change->headers) || fstat(fileno(file), &status) != 0 ||
        !S_ISREG(status.st_mode) || (status.st_mode & (S_IRWXG | S_IRWXO)) == 0)
        return;
    if (fchmod(fileno(file), status.st_mode & S_IRWXU) == 0 || *has_warned)
        return;
    fprintf(stderr,
            "changeagent: warning: the dump contains private values, but cannot be made readable "
            "only by its owner: %s\n",
            strerror(errno));
    *has_warned = true;
}
