#include "protocol/export/dump_format.h"

#include "protocol/export/dump_binary.h"

/* JSON lines have neither a header nor a footer. */
static void begin_lines(struct bytes *out)
{
}

static void end_lines(uint64_t count, struct bytes *out)
{
}

const struct dump_format dump_format_lines = {"ndjson", begin_lines, dump_json_append, end_lines};
const struct dump_format dump_format_binary = {"binary", dump_binary_begin, dump_binary_append,
                                               dump_binary_end};

const struct dump_format *dump_format_find(const char *name)
{
    const struct dump_format *const formats[] = {&dump_format_lines, &dump_format_binary};
    for (size_t i = 0; i < COUNT_OF(formats); i++)
        if (strcmp(formats[i]->name, name) == 0)
            return formats[i];
    return NULL;
}
