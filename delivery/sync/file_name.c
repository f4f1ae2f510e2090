#include "delivery/sync/file_name.h"

#include <limits.h>

static const char *component_problem(struct span component)
{
    if (component.size == 0)
        return "has an empty path component";
    if (component.size > NAME_MAX)
        return "has a path component of more than 255 bytes";
    if (span_is(component, ".") || span_is(component, ".."))
        return "has the path component . or ..";
    return NULL;
}

const char *file_name_problem(struct span name)
{
    if (name.size == 0)
        return "has no file name after the prefix";
    if (memchr(name.data, '\0', name.size) != NULL)
        return "contains a NUL byte";
    if (name.data[0] == '/')
        return "has a slash directly after the prefix";
    for (size_t begin = 0, end = 0; end <= name.size; end++) {
        if (end < name.size && name.data[end] != '/')
            continue;
        const char *problem = component_problem(SPAN(name.data + begin, end - begin));
        if (problem != NULL)
            return problem;
        begin = end + 1;
    }
    return NULL;
}
