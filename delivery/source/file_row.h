/* file_row.h - builds the row that publishes a file, and compares it with the row that is currently
 * stored under the file's key. */
#ifndef DELIVERY_SOURCE_FILE_ROW_H
#define DELIVERY_SOURCE_FILE_ROW_H

#include "client/changeagent.h"
#include "delivery/source/source_tree.h"
#include "protocol/log/change.h"

struct file_row {
    struct ca_row row; /* borrows from the other members, the file and the current row */
    /* How `row` differs from the stored row, as flags of enum difference_part. If this is 0, the
     * key does not have to be written. */
    unsigned parts;
    char wrong[160]; /* why the file cannot be published */
    struct bytes data, headers;
    struct ca_bytes tags[CHANGE_TAGS_MAX + SOURCE_LIST_MAX];
};

/* Encodes the headers for a published file and appends them to `headers`. Appends nothing if no
 * header is needed. `message` may be NULL. */
void file_row_encode_headers(struct bytes *headers, bool is_executable, bool is_private,
                             const char *message);

/* Reads the file. The row keeps the type, content type and tags of `current`, which is the stored
 * row or NULL. The tags and the message in `options` are added. Returns false, with the reason in
 * `wrong`, if the file cannot be read or the row exceeds `limits`. */
bool file_row_open(struct file_row *row, const struct source_file *file, bool is_private,
                   const struct ca_row *current, const struct source_options *options,
                   const struct change_limits *limits);
/* Like file_row_open, for a row whose `data` the caller has already filled. */
bool file_row_describe(struct file_row *row, bool is_executable, bool is_private,
                       const struct ca_row *current, const struct source_options *options,
                       const struct change_limits *limits);
/* If `stored` has the file's digest in place of its value (SCAN_DIGESTS), makes `row` a copy of it
 * that has the value, and returns true. */
bool file_row_stands_for(struct file_row *row, const struct source_file *file,
                         const struct ca_row *stored);

void file_row_close(struct file_row *row);

#endif
