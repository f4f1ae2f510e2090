#include "cmd/changeagent/keys/writer_names.h"

bool writer_names_read_authority(struct writer_names *names, const char *dir)
{
    return issued_open(&names->issued, dir);
}

void writer_names_close(struct writer_names *names)
{
    issued_close(&names->issued);
}

struct span writer_names_find(struct writer_names *names, struct ca_bytes writer,
                              struct span key_id)
{
    struct span name = writer_name(&names->cache, writer);
    if (name.size > 0)
        return name;
    const struct issued_line *line = issued_find_key_start(&names->issued, key_id);
    return line != NULL ? line->name : key_id;
}
