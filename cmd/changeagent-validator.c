/* changeagent-validator.c - sends puts to the validators on behalf of the leader. */
#include "validator/validator.h"

int main(int argc, char **argv)
{
    return service_main(&validator_service, argc, argv);
}
