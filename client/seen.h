/* seen.h - for programs of this project that use one handle for the reads of unrelated clients.
 *
 * This is not part of the published interface. */
#ifndef CLIENT_SEEN_H
#define CLIENT_SEEN_H

#include "client/changeagent.h"

/* Later reads no longer wait for the changes that this handle has seen. After a restore, those may
 * not exist any more. */
void seen_forget(struct ca *ca);

#endif
