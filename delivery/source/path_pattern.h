/* path_pattern.h - PURE: matches the paths of files against the patterns of --exclude and
 * --private.
 *
 * A pattern has the wildcards of the shell, and `**` for any number of directories. A pattern with
 * no slash, or only a trailing slash, matches a name at any depth; any other pattern is anchored at
 * the top directory. A pattern that matches a directory also matches everything in it. */
#ifndef DELIVERY_SOURCE_PATH_PATTERN_H
#define DELIVERY_SOURCE_PATH_PATTERN_H

#include "delivery/source/source_options.h"

/* `path` is relative to the directory that is published. */
bool path_pattern_matches(const char *pattern, const char *path);
bool path_pattern_any_matches(const struct source_list *patterns, const char *path);

#endif
