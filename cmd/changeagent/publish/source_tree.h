/* source_tree.h - lists the files of a directory as keys, and reports what cannot become a key.
 *
 * The files are not read here. Entries named .git are skipped. A symbolic link stands for its
 * target, which must be inside the directory. */
#ifndef CMD_CHANGEAGENT_PUBLISH_SOURCE_TREE_H
#define CMD_CHANGEAGENT_PUBLISH_SOURCE_TREE_H

#include "common/bytes.h"

struct source_file {
    char *key;
    char *path; /* absolute, without symbolic links */
    bool is_executable;
};

struct source_tree {
    struct source_file *files; /* in the byte order of their keys */
    size_t count, capacity;
};

/* Lists the files. Each entry that cannot be published is named on stderr, and the result is then
 * false. An empty directory only causes a warning. */
bool source_tree_open(struct source_tree *tree, const char *directory, const char *prefix);
void source_tree_close(struct source_tree *tree);

#endif
