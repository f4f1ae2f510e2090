/* follow_nats.c - catches up with the C library of NATS, as ../rivals/consuming.py describes. */
#include "tests/bench/libraries/followers.h"

#include <nats/nats.h>

enum { PATIENCE_MS = 60000 };

static void check(natsStatus status)
{
    if (status == NATS_OK)
        return;
    (void)fprintf(stderr, "follow_nats: %s\n", nats_GetLastError(NULL));
    _Exit(1);
}

static void *follow_stream(void *owner)
{
    struct followers *all = owner;
    natsConnection *connection;
    jsCtx *stream;
    natsSubscription *subscription;
    natsMsg *message;
    jsOptions patience;
    jsSubOptions options;
    char subject[64];
    check(jsOptions_Init(&patience));
    patience.Wait = PATIENCE_MS; /* the followers that have started keep the server busy */
    check(jsSubOptions_Init(&options));
    (void)snprintf(subject, sizeof subject, "s.%s", all->tag[0] != '\0' ? all->tag : ">");
    options.Ordered = true;
    check(natsConnection_ConnectTo(&connection, all->endpoint));
    check(natsConnection_JetStream(&stream, connection, &patience));
    check(js_SubscribeSync(&subscription, stream, subject, NULL, &options, NULL));
    check(natsSubscription_SetPendingLimits(subscription, -1, -1));
    for (unsigned long number = 1; number <= all->changes; number++) {
        check(natsSubscription_NextMsg(&message, subscription, PATIENCE_MS));
        natsMsg_Destroy(message);
        followers_on_change(all, number);
    }
    natsConnection_Close(connection); /* libnats 3.4 crashes if a busy subscription is freed */
    return NULL;
}

int main(int argc, const char **argv)
{
    return nats_Open(-1) == NATS_OK ? followers_run(argc, argv, follow_stream) : 1;
}
