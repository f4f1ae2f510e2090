/* standby.h - manages standby connections, which are connections that no request is using. They are
 * pinged rarely, so the node at the other end may have died without the client noticing. */
#ifndef CLIENT_C_NODES_STANDBY_H
#define CLIENT_C_NODES_STANDBY_H

#include "client/c/handle/client.h"

/* Puts unused connections into quiet mode, in which they are pinged rarely. A connection that is in
 * use is quiet only while a watcher's request is waiting on it. */
void standby_tick(struct ca *ca, uint64_t now_ms);

enum standby_proof { STANDBY_ALIVE, STANDBY_ASKED, STANDBY_SILENT };

/* Checks that a ready node is alive; call it before sending a request. If the node is on standby
 * and has been silent lately, this pings all silent standby nodes at once, so that detecting
 * several dead nodes takes no longer than detecting one. */
enum standby_proof standby_prove(struct ca *ca, uint32_t slot);

#endif
