#include "delivery/source/path_pattern.h"

#include "common/text.h"

#include <fnmatch.h>
#include <limits.h>

bool path_pattern_matches(const char *pattern, const char *path)
{
    char glob[PATH_MAX];
    struct span text = SPAN_TEXT(pattern);
    while (span_ends_with(text, SPAN_TEXT("/")))
        text.size--;
    bool is_anchored = memchr(text.data, '/', text.size) != NULL;
    size_t skipped = span_starts_with(text, SPAN_TEXT("./"))  ? 2
                     : span_starts_with(text, SPAN_TEXT("/")) ? 1
                                                              : 0;
    span_to_string(glob, sizeof glob, SPAN(text.data + skipped, text.size - skipped));
    while (fnmatch(glob, path, FNM_PATHNAME | FNM_LEADING_DIR) != 0) {
        const char *slash = strchr(path, '/');
        if (is_anchored || slash == NULL)
            return false;
        path = slash + 1;
    }
    return true;
}

bool path_pattern_any_matches(const struct source_list *patterns, const char *path)
{
    for (uint32_t i = 0; i < patterns->count; i++)
        if (path_pattern_matches(patterns->at[i], path))
            return true;
    return false;
}
