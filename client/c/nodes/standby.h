/* standby.h - connections that are not in use. They are pinged rarely, so their node may have been
 * dead for a while. */
#ifndef CLIENT_C_NODES_STANDBY_H
#define CLIENT_C_NODES_STANDBY_H

#include "client/c/handle/client.h"

/* Makes the connections quiet that are not in use, and the others not. */
void standby_tick(struct ca *ca, uint64_t now_ms);

enum standby_proof { STANDBY_ALIVE, STANDBY_ASKED, STANDBY_SILENT };

/* Call this before a request is sent to a ready node. If that has not been heard lately, this pings
 * all such nodes at the same time, so that several dead ones cost no more time than one. */
enum standby_proof standby_prove(struct ca *ca, uint32_t slot);

#endif
