/* follow_nats.c - catches up with the C library of NATS, as ../rivals/consuming.py describes. */
#include "tests/bench/libraries/stopwatch.h"

#include <nats/nats.h>
#include <stdlib.h>

int main(int argc, const char **argv)
{
    natsConnection *connection;
    jsCtx *stream;
    natsSubscription *subscription;
    natsMsg *message;
    jsSubOptions options;
    char subject[64];
    if (argc != 4 || jsSubOptions_Init(&options) != NATS_OK)
        return 2;
    (void)snprintf(subject, sizeof subject, "s.%s", argv[2][0] != '\0' ? argv[2] : ">");
    options.Ordered = true;
    const struct stopwatch watch = stopwatch_start();
    if (natsConnection_ConnectTo(&connection, argv[1]) != NATS_OK ||
        natsConnection_JetStream(&stream, connection, NULL) != NATS_OK ||
        js_SubscribeSync(&subscription, stream, subject, NULL, &options, NULL) != NATS_OK ||
        natsSubscription_SetPendingLimits(subscription, -1, -1) != NATS_OK)
        return 1;
    for (unsigned long left = strtoul(argv[3], NULL, 10); left > 0; left--) {
        if (natsSubscription_NextMsg(&message, subscription, 60000) != NATS_OK)
            return 1;
        natsMsg_Destroy(message);
    }
    stopwatch_print(watch);
    natsSubscription_Destroy(subscription);
    natsConnection_Destroy(connection);
    return 0;
}
