/* stop_signal.h - notes SIGTERM, SIGINT and SIGHUP, so that `sync` can stop between two steps. */
#ifndef CMD_CHANGEAGENT_SYNC_STOP_SIGNAL_H
#define CMD_CHANGEAGENT_SYNC_STOP_SIGNAL_H

#include <stdbool.h>

/* Installs the handlers, and ignores SIGPIPE. Returns false with errno set. */
bool stop_signal_install(void);

/* Returns the signal that has asked the process to stop, or 0. */
int stop_signal_received(void);

/* Waits until `fd` is readable, the time has passed, or a stop was requested. `fd` may be -1. */
void stop_signal_wait(int fd, int wait_ms);

#endif
