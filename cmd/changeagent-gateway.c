/* changeagent-gateway.c - a cluster over HTTP, as a process of its own or of a node. */
#include "gateway/process.h"
#include "gateway/http/tokens.h"

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        if (strcmp(argv[i], "--new-token") == 0)
            return tokens_print_new(argc, argv);
    return service_main(&gateway_service, argc, argv);
}
