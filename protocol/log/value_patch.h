/* value_patch.h - a changed value in the page of a watch, as its difference from the previous one.
 *
 * A row with both `data` and `size` is a patch, and `size` is that of the whole value. The data is
 * the id of the change whose value is the base, in 8 little-endian bytes, and then a zstd frame
 * that has a checksum, and the base as its prefix. */
#ifndef PROTOCOL_LOG_VALUE_PATCH_H
#define PROTOCOL_LOG_VALUE_PATCH_H

#define VALUE_PATCH_ENCODING "zstd-patch"

enum { VALUE_PATCH_FRAME_AT = 8 };

#endif
