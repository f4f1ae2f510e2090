/* put_outcome.h - sends a put and determines its outcome, even if the put was first sent long
 * ago. */
#ifndef OUTBOX_PUT_OUTCOME_H
#define OUTBOX_PUT_OUTCOME_H

#include "outbox/outbox_changes.h"

#include <string.h>

enum put_outcome {
    PUT_ARRIVED,
    PUT_REFUSED,  /* the put is not in the log, and never will be under this write id */
    PUT_REJECTED, /* the same, because a validator has rejected it */
    PUT_OPEN,     /* the outcome is not known yet; send the put again later */
    PUT_LOST,     /* the outcome can no longer be determined */
};

/* Sends a put, which an earlier process may already have sent, and returns its outcome. For
 * PUT_ARRIVED, it sets put->cursor. For any other outcome, `error` holds the reason. */
enum put_outcome put_send(struct ca *ca, struct noted_put *put,
                          const struct outbox_changes *changes, struct ca_error *error);

static inline bool put_is_validator_failure(const struct ca_error *error)
{
    return strcmp(error->name, "E_VALIDATOR") == 0;
}

#endif
