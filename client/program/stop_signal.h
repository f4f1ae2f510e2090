/* stop_signal.h - records SIGTERM and SIGINT, so that a command can stop between two steps. */
#ifndef CLIENT_PROGRAM_STOP_SIGNAL_H
#define CLIENT_PROGRAM_STOP_SIGNAL_H

#include <stdbool.h>

enum { STOP_SIGNAL_MESSAGE_SIZE = 4096 };

/* Installs the handlers. A daemon also stops at SIGHUP, and ignores SIGPIPE, SIGUSR1 and SIGUSR2.
 * On failure, returns false and sets errno. */
bool stop_signal_install(bool is_daemon);

/* Makes the process write `text` to stderr before SIGTERM or SIGINT terminates it. Use this in
 * commands that do not call stop_signal_install. The text is copied. */
void stop_signal_set_message(const char *text);

/* Returns the signal that has asked the process to stop, or 0. */
int stop_signal_received(void);

/* Returns how many stop signals have arrived. */
int stop_signal_count(void);

/* Waits until `fd` is readable, `wait_ms` has passed, or a stop was requested. `fd` may be -1. */
void stop_signal_wait(int fd, int wait_ms);

#endif
