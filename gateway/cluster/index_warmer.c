#include "gateway/cluster/index_warmer.h"

#include "client/private.h"

#include <poll.h>

enum { STEP_MS = 250, STEPS = 16, TIMEOUT_MS = 1000 };

static void ask(struct cluster_handle *handle)
{
    static const char *const unused_tag[] = {".outbox"};
    const struct ca_query query = {.tags = unused_tag, .tag_count = 1, .limit = 1};
    struct ca *ca = cluster_handle_get(handle);
    struct ca_page *page = NULL;
    if (ca != NULL && reads_list(ca, &query, NULL, LIST_CURRENT, &page) != CA_OK)
        cluster_handle_close(handle); /* the log may have been restored */
    ca_page_close(page);
}

static int run(void *self)
{
    struct index_warmer *warmer = self;
    for (uint64_t step = 0; !warmer->stops; step++) {
        if (step % STEPS == 0)
            ask(&warmer->handle);
        poll(NULL, 0, STEP_MS);
    }
    cluster_handle_close(&warmer->handle);
    return 0;
}

enum err index_warmer_open(struct index_warmer *warmer, const struct cluster_access *access)
{
    warmer->handle =
        (struct cluster_handle){.access = access, .options.timeout_ms = TIMEOUT_MS, .only = -1};
    return worker_start(&warmer->worker, "index", run, warmer);
}

void index_warmer_close(struct index_warmer *warmer)
{
    warmer->stops = true;
    worker_join(&warmer->worker);
}
