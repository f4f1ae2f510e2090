/* secret_mask.h - PURE: hides the parts of a message that also occur in secret data.
 *
 * A program that rejects its input often quotes that input in its error message. Every sequence of
 * six or more bytes that occurs in both the message and the secret data is replaced with
 * asterisks. */
#ifndef COMMON_SECRET_MASK_H
#define COMMON_SECRET_MASK_H

#include "common/bytes.h"

enum { SECRET_MASK_TEXT_MAX = 1000 };

struct secret_mask {
    char text[SECRET_MASK_TEXT_MAX]; /* the message as masked so far */
    struct span original;
    uint64_t window;              /* the last six bytes of the secret data */
    bool has_run[UINT16_MAX + 1]; /* set for the hash of each six-byte run in `original` */
};

/* Starts masking the message `text`, which is borrowed. The result is truncated to fit into
 * `mask->text`. */
void secret_mask_begin(struct secret_mask *mask, const char *text);

/* Masks the parts of the text that occur in `data`. The secret may be passed in several pieces. */
void secret_mask_add(struct secret_mask *mask, struct span data);

#endif
