/* value_patch.h - the format in which a watch reply sends a value as a patch against the key's
 * previous value (the base).
 *
 * A change in the reply that has both of the fields `data` and `size` is a patch, and `size` is the
 * size of the complete value. `data` begins with the id of the change that wrote the base, in 8
 * little-endian bytes. It continues with a checksummed zstd frame that was compressed with the base
 * as its prefix dictionary. */
#ifndef PROTOCOL_LOG_VALUE_PATCH_H
#define PROTOCOL_LOG_VALUE_PATCH_H

#define VALUE_PATCH_ENCODING "zstd-patch"

enum { VALUE_PATCH_FRAME_AT = 8 };

#endif
