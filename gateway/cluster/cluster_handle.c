#include "gateway/cluster/cluster_handle.h"

#include "client/private.h"

#include <pthread.h>
#include <sys/stat.h>

static pthread_mutex_t substitutes_lock = PTHREAD_MUTEX_INITIALIZER;
static struct bytes substitutes; /* see cluster_handle_share_nodes */
static _Atomic bool has_substitutes;

/* Returns a number that changes whenever the credentials file changes. */
static uint64_t file_version(const struct cluster_handle *handle)
{
    const char *path = handle->access->config.credentials;
    struct stat file;
    if (path == NULL || stat(path, &file) != 0)
        return handle->tried;
    uint64_t changed_ns =
        (uint64_t)file.st_ctim.tv_sec * 1000000000 + (uint64_t)file.st_ctim.tv_nsec;
    return changed_ns ^ (uint64_t)file.st_ino << 32 ^ (uint64_t)file.st_size;
}

static void reopen(struct cluster_handle *handle)
{
    struct ca *ca;
    handle->tried = file_version(handle);
    if (cluster_access_open(handle->access, &handle->options, handle->only, handle->endpoint,
                            &ca) != CA_OK)
        return;
    timeout_restart_on_progress(ca);
    ca_close(handle->ca);
    handle->ca = ca;
    handle->version = handle->tried;
}

struct ca *cluster_handle_get(struct cluster_handle *handle)
{
    if (handle->ca == NULL || (!handle->is_pinned && cluster_handle_is_outdated(handle)))
        reopen(handle);
    if (handle->ca == NULL)
        return NULL;
    seen_forget(handle->ca);
    if (has_substitutes && handle->only < 0 && handle->endpoint == NULL) {
        pthread_mutex_lock(&substitutes_lock);
        node_list_add_substitutes(handle->ca, &substitutes);
        pthread_mutex_unlock(&substitutes_lock);
    }
    return handle->ca;
}

void cluster_handle_share_nodes(const struct cluster_handle *handle)
{
    pthread_mutex_lock(&substitutes_lock);
    bytes_clear(&substitutes);
    node_list_print_substitutes(handle->ca, &substitutes);
    has_substitutes = substitutes.size > 0;
    pthread_mutex_unlock(&substitutes_lock);
}

bool cluster_handle_is_outdated(const struct cluster_handle *handle)
{
    return file_version(handle) != handle->tried;
}

void cluster_handle_close(struct cluster_handle *handle)
{
    ca_close(handle->ca);
    handle->ca = NULL;
}
