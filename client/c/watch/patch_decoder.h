/* patch_decoder.h - rebuilds the values of a watch page from its patches (value_patch.h). */
#ifndef CLIENT_C_WATCH_PATCH_DECODER_H
#define CLIENT_C_WATCH_PATCH_DECODER_H

#include "client/private.h"
#include "protocol/message.h"

/* Asks for patches, unless libzstd is missing or too old to decode patches. */
void patch_decoder_offer(struct message_watch_keys *request);

bool patch_decoder_is_needed(const struct ca_page *page);

/* Replaces each patch in the page with its decoded value. These values may total at most
 * PAGE_DECODED_MAX bytes. Returns NULL on success, or the first row that could not be decoded; the
 * page must then be discarded. */
const struct ca_row *patch_decoder_apply(struct ca_page *page, watch_value_of *value_of,
                                         void *owner);

#endif
