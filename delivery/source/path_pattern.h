/* path_pattern.h - PURE: matches the paths of files against the patterns of --exclude and
 * --private.
 *
 * A pattern has the wildcards of the shell, and `**` for any number of directories. Without a slash
 * before its end, it matches a name at any depth; otherwise it matches from the top.
 * A directory stands for all that it contains. */
#ifndef DELIVERY_SOURCE_PATH_PATTERN_H
#define DELIVERY_SOURCE_PATH_PATTERN_H

#include "delivery/source/source_options.h"

/* `path` is relative to the directory that is published. */
bool path_pattern_matches(const char *pattern, const char *path);
bool path_pattern_any_matches(const struct source_list *patterns, const char *path);

#endif
