/* edits.h - how the files of a version differ from what `sync` has written. */
#ifndef DELIVERY_SYNC_EDITS_H
#define DELIVERY_SYNC_EDITS_H

#include <stdbool.h>
#include <stdint.h>

/* Zeroed: they do not differ. */
struct edits {
    uint64_t count;
    char first[160]; /* the name of one of them, as a line of UTF-8 */
    bool has_own;    /* one of them was written by `sync`, and so was `first` */
};

#endif
