/* changeagent-gateway.c - the HTTP gateway to a cluster. It runs standalone or as part of a
 * node. */
#include "gateway/process.h"
#include "gateway/http/tokens.h"

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        if (strcmp(argv[i], "--new-token") == 0)
            return tokens_print_new(argc, argv);
    return service_main(&gateway_service, argc, argv);
}
