/* changeagent-outbox.c - relays changes that are committed in PostgreSQL to the log. */
#include "outbox/relay.h"

int main(int argc, char **argv)
{
    return relay_main(argc, argv);
}
