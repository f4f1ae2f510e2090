/* large_files.h - finds the changes for the files that are too large for one key.
 *
 * Such a file is stored as several parts and an index (split_file.h). The keys of the parts do not
 * sort directly after the file's name. A large file therefore cannot be compared while the prefix
 * is scanned in key order. The file is deferred, and compared after the scan. */
#ifndef DELIVERY_SOURCE_LARGE_FILES_H
#define DELIVERY_SOURCE_LARGE_FILES_H

#include "delivery/source/file_row.h"
#include "delivery/publish/publication.h"

struct large_file {
    const struct source_file *source;
    bool has_key, has_index;  /* whether the file's own key and its index key exist */
    struct large_part *parts; /* the parts that are currently stored */
    uint32_t part_count;
};

/* Set the first five members, and zero the rest. */
struct large_files {
    const struct publication *target;
    const struct source_tree *tree;
    const struct source_options *options;
    /* Receives each difference. `hides_data` is set if a diff must not show the previous value. */
    void (*add)(void *owner, const struct difference *difference, bool hides_data);
    void *owner;
    struct large_file *files; /* in the order of their keys */
    size_t count;
};

/* Returns true if the file is stored in parts. */
bool large_files_splits(const struct large_files *large, const struct source_file *file);

/* Call large_files_take_file and large_files_take_key in key order. large_files_take_file returns
 * true if the file is large and has been deferred. It then also adds a deletion of `current`, the
 * row stored under the file's own key, unless `current` is NULL. */
bool large_files_take_file(struct large_files *large, const struct source_file *file,
                           const struct ca_row *current);

/* Returns true if the row is the index or a part of a file of the tree. If that file now fits into
 * one key, also adds a deletion of the row. */
bool large_files_take_key(struct large_files *large, const struct ca_row *row);

/* Returns the file with this key if it was deferred, or NULL. */
struct large_file *large_files_find(const struct large_files *large, struct span key);

/* Reads the stored row that holds the file's tags and private flag. This is the row of the index
 * key if that key exists, and otherwise the row of the file's own key. `*page` stays NULL if
 * neither exists. Returns an error of ca_get_key_at. */
enum ca_code large_files_read_current(const struct large_files *large,
                                      const struct large_file *file, struct ca_page **page);

/* Adds the changes for the file's parts and its index, and leaves the index row in `index`. Returns
 * false, with the reason in `index->wrong`, if the file cannot be published. */
bool large_files_add(struct large_files *large, const struct large_file *file,
                     const struct ca_row *current, bool is_private, struct file_row *index);
void large_files_close(struct large_files *large);

#endif
