#include "delivery/source/path_pattern.h"

#include "common/text.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>

/* Returns the first `**` that is neither escaped nor in brackets, or NULL. */
static const char *find_any_depth(const char *glob)
{
    for (const char *at = glob; *at != '\0'; at++) {
        const char *end = at[0] == '[' && at[1] != '\0' ? strchr(at + 2, ']') : NULL;
        if (at[0] == '*' && at[1] == '*')
            return at;
        if (end != NULL)
            at = end;
        else if (at[0] == '\\' && at[1] != '\0')
            at++;
    }
    return NULL;
}

/* Matches `glob` against the start of `path`. A `**` either matches within one path component, or
 * consumes the rest of the component and continues in the next component. */
static bool matches_from_top(const char *glob, const char *path)
{
    char part[PATH_MAX], name[PATH_MAX];
    const char *stars = find_any_depth(glob);
    if (stars == NULL)
        return fnmatch(glob, path, FNM_PATHNAME | FNM_LEADING_DIR) == 0;
    const char *rest = stars + strspn(stars, "*");
    int before = (int)(stars - glob);
    bool is_whole_name = (before == 0 || stars[-1] == '/') && *rest == '/';
    snprintf(part, sizeof part, "%.*s%s%s", before, glob, is_whole_name ? "" : "*",
             rest + is_whole_name);
    if (matches_from_top(part, path))
        return true;
    snprintf(part, sizeof part, "%.*s*", before, glob);
    for (const char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        span_to_string(name, sizeof name, SPAN(path, (size_t)(slash - path)));
        if (fnmatch(part, name, FNM_PATHNAME) == 0)
            return matches_from_top(stars, slash + 1);
    }
    return false;
}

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
    while (!matches_from_top(glob, path)) {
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
