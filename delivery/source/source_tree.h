/* source_tree.h - lists the files of a directory as keys, and reports what cannot become a key.
 *
 * The files are not read here. Entries named .git are skipped, and so are the internal entries of a
 * Kubernetes volume. A symbolic link stands for its target. */
#ifndef DELIVERY_SOURCE_SOURCE_TREE_H
#define DELIVERY_SOURCE_SOURCE_TREE_H

#include "delivery/source/source_options.h"
#include "common/hash.h"

#include <sys/stat.h>

enum { SOURCE_TREE_LARGE_FILES_MAX = 50000 }; /* with --large */

struct source_file {
    char *key;
    char *path;       /* absolute, without symbolic links */
    char *target_key; /* of the file in the directory to which this one links, or NULL */
    bool is_executable;
    bool is_private, is_public; /* it matches --private, --public */
    struct stat status;         /* when it was listed */
};

struct source_tree {
    struct source_file *files; /* in the byte order of their keys */
    size_t count, capacity;
    bool has_world_readable; /* every user can read at least one of the files */
    /* The patterns of --private as they were applied. One that matches no file as it is written
     * loses the path of the directory, if it begins with that. */
    const char *private_patterns[SOURCE_LIST_MAX];
    bool has_unmatched_pattern; /* one of them still matches no file */
};

/* Lists the files that the options select. Returns false if an entry cannot be published; the first
 * few of each cause are named on stderr. An empty directory only causes a warning. */
bool source_tree_open(struct source_tree *tree, const char *directory, const char *prefix,
                      const struct source_options *options);
void source_tree_close(struct source_tree *tree);

bool source_tree_has_key(const struct source_tree *tree, struct span key);

/* Reads all files, and writes a digest of their keys, contents and flags as 64 hex digits. Returns
 * false, after a message on stderr, if a file cannot be read. */
bool source_tree_digest(const struct source_tree *tree, bool deletes_missing, char hex[65]);

/* Reads a file. Returns false if that fails. */
bool source_file_sha256(const struct source_file *file, uint8_t hash[HASH_SIZE]);

/* Returns a file that was modified, replaced or removed since it was listed, or NULL. */
const struct source_file *source_tree_find_modified(const struct source_tree *tree);

/* Returns the length of a name that would be both a file and a directory if `key` were kept next
 * to the files, or 0. That name is the start of `key`. */
size_t source_tree_find_conflict(const struct source_tree *tree, struct span key);

#endif
