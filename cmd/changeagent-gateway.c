/* changeagent-gateway.c - the HTTP gateway to a cluster. It runs standalone or as part of a
 * node. */
#include "gateway/new_token.h"
#include "gateway/process.h"

#include <string.h>

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        if (strcmp(argv[i], "--new-token") == 0)
            return new_token_main(argc, argv);
    return service_main(&gateway_service, argc, argv);
}
