/* source_tree.h - lists the files of a directory as keys, and reports what cannot become a key.
 *
 * The files are not read here. Entries named .git are skipped, and so are the internal entries of a
 * Kubernetes volume. A symbolic link stands for its target. */
#ifndef DELIVERY_SOURCE_SOURCE_TREE_H
#define DELIVERY_SOURCE_SOURCE_TREE_H

#include "delivery/source/source_options.h"
#include "common/hash.h"

#include <sys/stat.h>

enum { SOURCE_TREE_LARGE_FILES_MAX = 50000 }; /* maximum number of files with --large */

struct source_file {
    char *key;
    char *path;       /* absolute, without symbolic links */
    char *target_key; /* for a link to a file in the directory, that file's key; else NULL */
    bool is_executable;
    /* `is_private` is set if the file is marked private, and `is_public` if it matches --public. */
    bool is_private, is_public;
    mode_t readers;     /* of S_IRGRP and S_IROTH, those that its subdirectories allow too */
    struct stat status; /* the file's status when it was listed */
};

struct source_tree {
    struct source_file *files; /* in the byte order of their keys */
    size_t count, capacity;
    bool has_world_readable; /* at least one file is world-readable */
    /* The --private patterns as they were applied. If a pattern matches no file as written, a
     * leading path to the published directory is stripped from the pattern. */
    const char *private_patterns[SOURCE_LIST_MAX];
    bool has_unmatched_pattern; /* a --private pattern matches no file, even after stripping */
};

/* Lists the files that the options select. Returns false if an entry cannot be published; for each
 * cause, the first few such entries are printed to stderr. An empty directory only causes a
 * warning. */
bool source_tree_open(struct source_tree *tree, const char *directory, const char *prefix,
                      const struct source_options *options);
void source_tree_close(struct source_tree *tree);

bool source_tree_has_key(const struct source_tree *tree, struct span key);

/* Returns the file with this key, or NULL. */
const struct source_file *source_tree_find(const struct source_tree *tree, struct span key);

/* Reads all files, and writes a digest of their keys, contents and flags as 64 hex digits. Returns
 * false, after a message on stderr, if a file cannot be read. */
bool source_tree_digest(const struct source_tree *tree, bool deletes_missing, char hex[65]);

/* Computes the SHA-256 of a file. Returns false if the file cannot be read. */
bool source_file_sha256(const struct source_file *file, uint8_t hash[HASH_SIZE]);

/* Returns a file that was modified, replaced or removed since it was listed, or NULL. */
const struct source_file *source_tree_find_modified(const struct source_tree *tree);

/* Checks whether keeping `key` alongside the tree's files would make some name both a file and a
 * directory. Returns the length of that name, which is a prefix of `key`, or 0 if there is no
 * conflict. */
size_t source_tree_find_conflict(const struct source_tree *tree, struct span key);

#endif
