/* kubernetes_api.h - calls the Kubernetes API from inside a pod, to list the addresses of the pods
 * that have a label, and to annotate this pod.
 *
 * Requests always use HTTPS. The token and CA certificate of the service account are read again for
 * each request because tokens are renewed. A request blocks for at most 10 s per page, so it runs
 * in a thread (source_kubernetes.h). */
#ifndef DISCOVERY_KUBERNETES_API_H
#define DISCOVERY_KUBERNETES_API_H

#include "common/bytes.h"
#include "common/err.h"

enum { PODS_MAX = 64, POD_ENDPOINT_SIZE = 72, KUBERNETES_REASON_MAX = 320 };

struct kubernetes_api {
    const char *account; /* service account directory with the files token, ca.crt and namespace */
    const char *host, *port;
};

struct pods {
    char endpoints[PODS_MAX][POD_ENDPOINT_SIZE]; /* tcp://IP:PORT */
    uint32_t count, dropped;                     /* `dropped` counts the pods that did not fit */
};

/* Adds the pods of a response to `pods`, and stores the token for the next page in `next`, which is
 * empty after the last page. Returns ERR_BAD_MESSAGE if the response is not a list of pods. */
MUST_USE enum err pods_read(struct span answer, struct pods *pods, struct bytes *next);

/* Lists the pods that match the selector `label`, such as app=changeagent. After an error, `reason`
 * describes the failure, for example with the HTTP status and the server's error message. */
MUST_USE enum err kubernetes_list_pods(const struct kubernetes_api *api, const char *label,
                                       struct pods *pods, char reason[KUBERNETES_REASON_MAX]);

/* Sets the annotations changeagent/node-id and changeagent/cluster on this pod. The pod's name is
 * taken from the environment variable POD_NAME, and defaults to the host name. */
MUST_USE enum err kubernetes_annotate(const struct kubernetes_api *api, const char *node,
                                      const char *cluster, char reason[KUBERNETES_REASON_MAX]);

#endif
