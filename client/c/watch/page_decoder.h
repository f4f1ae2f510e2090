/* page_decoder.h - decompresses the changes of a watch page.
 *
 * libzstd is loaded when it is first needed, so that programs need not link with it. Without it,
 * the client does not ask for compression. */
#ifndef CLIENT_C_WATCH_PAGE_DECODER_H
#define CLIENT_C_WATCH_PAGE_DECODER_H

#include "protocol/message.h"

/* The maximum size of an uncompressed page. */
#define PAGE_DECODED_MAX MiB(6)

/* Tells the node what this client can decompress. */
void page_decoder_offer(struct message_watch_keys *request);

/* Sets `changes` to the reply's changes, decompressing them into `buffer` if necessary. The result
 * is borrowed from `reply` or `buffer`. Returns ERR_NOMEM, or ERR_BAD_MESSAGE if the changes exceed
 * PAGE_DECODED_MAX or do not match the reply's encoding or decoded size. */
MUST_USE enum err page_decoder_read(const struct message_watch_page *reply, struct bytes *buffer,
                                    struct span *changes);

#endif
