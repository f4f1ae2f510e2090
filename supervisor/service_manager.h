/* service_manager.h - reports the node's status to systemd, or to another service manager that uses
 * the same protocol.
 *
 * See sd_notify(3). Without a manager (NOTIFY_SOCKET is not set) nothing happens. */
#ifndef SUPERVISOR_SERVICE_MANAGER_H
#define SUPERVISOR_SERVICE_MANAGER_H

/* Sends "READY=1", "STOPPING=1" or "STATUS=…". A message that cannot be sent is lost. */
void service_manager_notify(const char *name, const char *value);

#endif
