/* tripwire.h - makes the kernel signal a process group when a descriptor is closed.
 *
 * The signal does not depend on any process being scheduled. It is also sent when the holder of the
 * descriptor is killed, and it cannot hit another group that has reused the process id. */
#ifndef CMD_CHANGEAGENT_KEYS_TRIPWIRE_H
#define CMD_CHANGEAGENT_KEYS_TRIPWIRE_H

#include <stdbool.h>

/* Both descriptors are closed on exec. A zeroed struct is safe to close. */
struct tripwire {
    int trigger; /* closing the last duplicate of this descriptor sends the signal */
    int sensor;  /* needed only for tripwire_arm */
};

/* Creates both descriptors. On failure, returns false with errno set. */
bool tripwire_open(struct tripwire *wire);
void tripwire_close_trigger(struct tripwire *wire);
void tripwire_close(struct tripwire *wire);

/* Arranges for `signal_number` to be sent to the caller's process group when the trigger is closed.
 * On failure, returns false with errno set; ETIME means that the trigger is already closed. */
bool tripwire_arm(const struct tripwire *wire, int signal_number);

#endif
