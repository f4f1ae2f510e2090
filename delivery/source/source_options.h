/* source_options.h - which files of a directory are published, and how. */
#ifndef DELIVERY_SOURCE_SOURCE_OPTIONS_H
#define DELIVERY_SOURCE_SOURCE_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

enum { SOURCE_LIST_MAX = 64 };

struct source_list {
    const char *const *at;
    uint32_t count; /* at most SOURCE_LIST_MAX */
};

/* All strings and arrays are borrowed from the caller. */
struct source_options {
    /* The patterns of --exclude, --private and --public (path_pattern.h). */
    struct source_list excluded, private_files, public_files;
    struct source_list tags; /* added to each key */
    const char *message;     /* may be NULL */
    bool is_large;           /* a file may be split into several keys */
    bool follows_links;      /* also follow symbolic links that lead outside the directory */
};

#endif
