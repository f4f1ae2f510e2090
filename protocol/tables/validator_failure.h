/* validator_failure.h - PURE: why the last request to a validator failed, as a number.
 *
 * The leader reports the number as the counter validator.NAME.failure, so the values must not
 * change. */
#ifndef PROTOCOL_TABLES_VALIDATOR_FAILURE_H
#define PROTOCOL_TABLES_VALIDATOR_FAILURE_H

#include <stdint.h>

enum validator_failure {
    VALIDATOR_FAILURE_NONE = 0,
    VALIDATOR_FAILURE_OTHER = 1,
    VALIDATOR_FAILURE_HOST = 2,
    VALIDATOR_FAILURE_CONNECT = 3,
    VALIDATOR_FAILURE_TIMEOUT = 4,
    VALIDATOR_FAILURE_CERTIFICATE = 5,
    VALIDATOR_FAILURE_SECRET = 6,
    VALIDATOR_FAILURE_STATUS_MIN = 100, /* values from 100 up are the HTTP status of the reply */
};

enum { VALIDATOR_FAILURE_TEXT_MAX = 96 };

/* Writes a clause such as "no reply within its timeout". */
void validator_failure_text(uint64_t failure, char text[VALIDATOR_FAILURE_TEXT_MAX]);

#endif
