/* page_decoder.h - decompresses the changes of a watch page.
 *
 * libzstd is loaded when it is first needed, so that programs need not link with it. Without it,
 * the client does not ask for compression. */
#ifndef CLIENT_C_WATCH_PAGE_DECODER_H
#define CLIENT_C_WATCH_PAGE_DECODER_H

#include "protocol/message.h"

/* No page is larger without compression. */
#define PAGE_DECODED_MAX MiB(6)

/* Tells the node what this client can decompress. */
void page_decoder_offer(struct message_watch_keys *request);

/* Sets `changes` to those of the reply, which are borrowed from it or from `buffer`. Returns
 * ERR_NOMEM, or ERR_BAD_MESSAGE if they exceed PAGE_DECODED_MAX or differ from what the reply says
 * about them. */
MUST_USE enum err page_decoder_read(const struct message_watch_page *reply, struct bytes *buffer,
                                    struct span *changes);

#endif
