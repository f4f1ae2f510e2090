/* secret_mask.h - PURE: hides the parts of a text that also occur in secret data, because a program
 * that rejects its input often quotes it. Every run of six or more equal bytes becomes asterisks.
 */
#ifndef COMMON_SECRET_MASK_H
#define COMMON_SECRET_MASK_H

#include "common/bytes.h"

enum { SECRET_MASK_TEXT_MAX = 1000 };

struct secret_mask {
    char text[SECRET_MASK_TEXT_MAX]; /* the result so far */
    struct span original;
    uint64_t window;              /* the last bytes of the data */
    bool has_run[UINT16_MAX + 1]; /* by hash, for the runs of `original` */
};

/* Borrows the text, and truncates it if necessary. */
void secret_mask_begin(struct secret_mask *mask, const char *text);

/* The data may arrive in any number of parts. */
void secret_mask_add(struct secret_mask *mask, struct span data);

#endif
