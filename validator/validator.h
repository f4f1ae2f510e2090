/* validator.h - the process that asks validators about puts, for the leader of the cluster.
 *
 * It gets the table of validators from storage and the puts from consensus. It runs only while
 * there are validators; if it dies, the waiting puts are validated again. */
#ifndef VALIDATOR_VALIDATOR_H
#define VALIDATOR_VALIDATOR_H

#include "common/service.h"

extern const struct service validator_service;

#endif
