/* fleet_content.h - checks that a watcher has received exactly the files that were published.
 *
 * A directory has the versions 0 and 1 of the files 000.conf to 199.conf; fleet_files.py writes
 * it. The key of a file is its name after CONTENT_PREFIX. Wrong content ends the process. */
#ifndef TESTS_BENCH_FLEET_CONTENT_H
#define TESTS_BENCH_FLEET_CONTENT_H

#include "common/bytes.h"

#define CONTENT_PREFIX "fleet/"

enum { CONTENT_FILES = 200, CONTENT_VERSIONS = 2 };

/* One for all watchers of a process. */
struct content {
    struct bytes files[CONTENT_VERSIONS][CONTENT_FILES];
    size_t waiting[CONTENT_VERSIONS]; /* watchers that have not had this version yet */
};

/* What one watcher has. */
struct content_copy {
    uint8_t versions[CONTENT_FILES]; /* the version plus 1; 0: missing */
    bool had[CONTENT_VERSIONS];
};

/* Prints `what` and exits unless the condition holds. */
void require(bool holds, const char *what);

/* Appends the whole file to `out`. */
void content_read_file(const char *path, struct bytes *out);

void content_open(struct content *content, const char *directory, size_t watcher_count);

size_t content_file_number(struct span key);

/* Compares the value with the published files, byte for byte. */
void content_put(const struct content *content, struct content_copy *copy, struct span key,
                 struct span value);

/* Requires that the copy has all files in the same version. Prints that version on a line of the
 * standard output when the last watcher of the process has reached it. */
void content_synced(struct content *content, struct content_copy *copy);

#endif
