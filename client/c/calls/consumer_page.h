/* consumer_page.h - decodes a reply that holds a page of consumers. It is declared here for code
 * that requests such pages in the background. */
#ifndef CLIENT_C_CALLS_CONSUMER_PAGE_H
#define CLIENT_C_CALLS_CONSUMER_PAGE_H

#include "client/c/handle/client.h"

/* Copies the page from a reply. `into` is a struct ca_consumer_page, which must be closed even
 * after an error. */
enum err consumer_page_copy(void *into, const struct message *reply);

#endif
