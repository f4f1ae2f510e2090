/* validator.h - the process that asks validators about puts, for the leader of the cluster.
 *
 * This process gets the table of validators from the storage process, and the puts from the
 * consensus process. It runs only while validators are configured. If the process dies, the waiting
 * puts are validated again. */
#ifndef VALIDATOR_VALIDATOR_H
#define VALIDATOR_VALIDATOR_H

#include "common/service.h"

extern const struct service validator_service;

#endif
