/* index_warmer.h - asks for current values every few seconds. So a node whose log is trimmed builds
 * its index of them before the first page needs it, and does not drop it at night. */
#ifndef GATEWAY_CLUSTER_INDEX_WARMER_H
#define GATEWAY_CLUSTER_INDEX_WARMER_H

#include "common/worker.h"
#include "gateway/cluster/cluster_handle.h"

struct index_warmer {
    struct worker worker;
    struct cluster_handle handle;
    _Atomic bool stops;
};

enum err index_warmer_open(struct index_warmer *warmer, const struct cluster_access *access);
void index_warmer_close(struct index_warmer *warmer);

#endif
