#include "cmd/changeagent/keys/writer_names.h"

#include "cmd/changeagent/admin/authority_folder.h"
#include "client/program/print_text.h"
#include "common/file.h"
#include "common/text.h"

bool writer_names_read_authority(struct writer_names *names, const char *dir)
{
    char path[AUTHORITY_PATH_MAX];
    const char *reason;
    path_join(path, sizeof path, dir, "issued");
    if (file_read(path, MiB(64), 0, &names->issued, &reason) == ERR_NONE)
        return true;
    print_stderr("--authority: cannot read %s: %s", path, reason);
    return false;
}

void writer_names_close(struct writer_names *names)
{
    bytes_close(&names->issued);
}

struct span writer_names_find(struct writer_names *names, struct ca_bytes writer,
                              struct span key_id)
{
    struct issued line;
    struct span name = writer_name(&names->cache, writer);
    if (name.size > 0)
        return name;
    for (struct span rest = bytes_span(&names->issued); authority_next(&rest, &line);)
        if (span_starts_with(line.key, key_id))
            return line.name;
    return key_id;
}
