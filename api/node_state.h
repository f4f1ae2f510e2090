/* node_state.h - updates the state of the node from what consensus and storage report. */
#ifndef API_NODE_STATE_H
#define API_NODE_STATE_H

#include "api/core/process.h"

void node_state_open(struct api *api);
void node_state_update(struct api *api); /* recomputes the fields that depend on time */
link_handler node_state_on_leader, node_state_on_watching, node_state_on_feed;
link_event node_state_on_consensus_lost, node_state_on_storage_lost;

#endif
