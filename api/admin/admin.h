/* admin.h - the requests of operators: leadership, members and backups. */
#ifndef API_ADMIN_ADMIN_H
#define API_ADMIN_ADMIN_H

#include "api/core/process.h"

/* ---- admin.c --------------------------------------------------------------------------------- */

request_handler admin_request;
link_handler admin_on_transferred;
void admin_on_consensus_up(struct api *api);
void admin_on_consensus_lost(struct api *api);
/* Records whether consensus reports this node as drained, which means that it becomes leader only
 * if no other node can. Only the first report is used. */
void admin_set_drained(struct api *api, bool drained);
void admin_stop(void *owner); /* handles SIGTERM */
void admin_refuse_stopping(struct api *api, const struct frontend_route *route, uint64_t request);
void admin_expire(struct api *api);
/* During shutdown, exits the process once its remaining work is done. */
void admin_flush(struct api *api);

/* ---- admin_members.c ------------------------------------------------------------------------- */

request_handler admin_members_request;
link_handler admin_members_on_reply;
void admin_members_expire(struct api *api);
void admin_members_close(struct api *api);

/* ---- backup.c -------------------------------------------------------------------------------- */

request_handler backup_request;
link_handler backup_on_part;
void backup_on_storage_lost(struct api *api);
void backup_expire(struct api *api);

#endif
