/* changeagent-validator.c - the process that sends puts (write requests) to the configured
 * validators for checking, on behalf of the leader. */
#include "validator/validator.h"

int main(int argc, char **argv)
{
    return service_main(&validator_service, argc, argv);
}
