/* private_text.h - notices when the render command copies text of a private file into a file that
 * is not private, and masks such text in the output of commands. */
#ifndef DELIVERY_SYNC_PRIVATE_TEXT_H
#define DELIVERY_SYNC_PRIVATE_TEXT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* The runs of six bytes in private files. Zeroed is closed. */
struct private_text {
    mode_t readers; /* a file without these permissions is private */
    uint64_t *runs; /* sorted; NULL until it is open */
    bool *is_public;
    size_t count;
    bool *filter;    /* by hash, for `runs` */
    uint64_t window; /* the last bytes that private_text_mask has seen */
};

/* Reads the private files in the directories, of which some may be NULL. Only the first 64 KiB of
 * each count, and 1 MiB in all. */
void private_text_open(struct private_text *search, mode_t readers, const char *const *roots,
                       size_t count);
void private_text_close(struct private_text *search);

/* Replaces the runs in the next part of a stream by asterisks, except for their newlines. */
void private_text_mask(struct private_text *search, uint8_t *data, size_t size);

/* Warns of each file in `output` that others can read as they could a file with `plain_mode`, and
 * that has six bytes in a row which occur in `source` only in private files. */
void private_text_warn(const char *source, const char *output, mode_t plain_mode);

#endif
