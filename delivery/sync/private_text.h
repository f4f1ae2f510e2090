/* private_text.h - notices when the render command copies text of a private file into a file that
 * is not private. */
#ifndef DELIVERY_SYNC_PRIVATE_TEXT_H
#define DELIVERY_SYNC_PRIVATE_TEXT_H

#include <sys/types.h>

/* Warns of each file in `output` that others can read as they could a file with `plain_mode`, and
 * that has six bytes in a row which occur in `source` only in private files. Only the first 64 KiB
 * of each private file count, and 1 MiB in all. */
void private_text_warn(const char *source, const char *output, mode_t plain_mode);

#endif
