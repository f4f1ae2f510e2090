#include "discovery/kubernetes_api.h"

#include "common/curl_protocols.h"
#include "common/file.h"
#include "common/json_out.h"
#include "common/text.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    TIMEOUT_S = 10,
    ANSWER_BYTES_MAX = 16 << 20,
    FILE_BYTES_MAX = 16 << 10,
    PAGE_PODS = 500,
    PAGES_MAX = 100,
    PORT = 7603,
    PATH_SIZE = 1024,
};

/* ---- answers --------------------------------------------------------------------------------- */

static const char *text_at(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

static json_int_t number_at(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

/* Returns the client port: the one named "changeagent", or else 7603. Returns NULL if the pod
 * declares neither. */
static const json_t *find_port(const json_t *pod)
{
    const json_t *containers = json_object_get(json_object_get(pod, "spec"), "containers");
    const json_t *found = NULL;
    for (size_t i = 0; i < json_array_size(containers); i++) {
        const json_t *ports = json_object_get(json_array_get(containers, i), "ports");
        for (size_t j = 0; j < json_array_size(ports); j++) {
            const json_t *port = json_array_get(ports, j);
            if (strcmp(text_at(port, "name"), "changeagent") == 0)
                return port;
            if (number_at(port, "containerPort") == PORT || number_at(port, "hostPort") == PORT)
                found = port;
        }
    }
    return found;
}

/* Returns true if the pod has terminated or is being deleted. Such a pod must be skipped: the API
 * still lists its IP address, which may now belong to another pod. */
static bool has_ended(const json_t *pod)
{
    const char *phase = text_at(json_object_get(pod, "status"), "phase");
    return strcmp(phase, "Failed") == 0 || strcmp(phase, "Succeeded") == 0 ||
           text_at(json_object_get(pod, "metadata"), "deletionTimestamp")[0] != '\0';
}

/* Adds the endpoint of a pod. If its client port is a hostPort, other servers reach it at the
 * address of the host. */
static void add_pod(struct pods *pods, const json_t *pod)
{
    const json_t *port = find_port(pod);
    bool is_on_host = number_at(port, "hostPort") != 0;
    json_int_t number = number_at(port, is_on_host ? "hostPort" : "containerPort");
    const char *address = text_at(json_object_get(pod, "status"), is_on_host ? "hostIP" : "podIP");
    size_t size = strlen(address);
    if (size == 0 || size > 45 || has_ended(pod))
        return;
    if (pods->count == PODS_MAX) {
        pods->dropped++;
        return;
    }
    bool v6 = strchr(address, ':') != NULL;
    snprintf(pods->endpoints[pods->count++], POD_ENDPOINT_SIZE, "tcp://%s%s%s:%d", v6 ? "[" : "",
             address, v6 ? "]" : "", number > 0 && number <= UINT16_MAX ? (int)number : PORT);
}

enum err pods_read(struct span answer, struct pods *pods, struct bytes *next)
{
    json_t *root = json_loadb((const char *)answer.data, answer.size, 0, NULL);
    const json_t *items = json_object_get(root, "items"), *pod;
    enum err err = json_is_array(items) ? ERR_NONE : ERR_BAD_MESSAGE;
    size_t i;
    bytes_clear(next);
    json_array_foreach(items, i, pod) add_pod(pods, pod);
    bytes_append_span(next, SPAN_TEXT(text_at(json_object_get(root, "metadata"), "continue")));
    json_decref(root);
    return err;
}

/* ---- requests -------------------------------------------------------------------------------- */

struct call {
    CURL *curl;
    struct curl_slist *headers;
    struct bytes answer;
    char path[PATH_SIZE]; /* the path of ca.crt */
    char detail[CURL_ERROR_SIZE];
};

static void call_close(struct call *call)
{
    curl_slist_free_all(call->headers);
    if (call->curl != NULL)
        curl_easy_cleanup(call->curl);
    bytes_close(&call->answer);
}

static size_t on_data(char *data, size_t one, size_t size, void *owner)
{
    struct call *call = owner;
    if (call->answer.size + size > ANSWER_BYTES_MAX)
        return 0;
    bytes_append(&call->answer, data, size);
    return size;
}

/* Reads the first line of a small file of the service account. */
static bool read_line(const struct kubernetes_api *api, const char *name, char *text, size_t size)
{
    char path[PATH_SIZE];
    ssize_t got = file_read_start(path_join(path, sizeof path, api->account, name), text, size);
    text[strcspn(text, "\r\n")] = '\0';
    return got > 0;
}

static bool begin(const struct kubernetes_api *api, struct call *call,
                  char reason[KUBERNETES_REASON_MAX])
{
    char token[FILE_BYTES_MAX], header[FILE_BYTES_MAX + 32];
    if (!read_line(api, "token", token, sizeof token)) {
        snprintf(reason, KUBERNETES_REASON_MAX,
                 "%.200s/token cannot be read: the pod needs a service account", api->account);
        return false;
    }
    snprintf(header, sizeof header, "Authorization: Bearer %s", token);
    snprintf(call->path, sizeof call->path, "%s/ca.crt", api->account);
    call->headers = curl_slist_append(call->headers, header);
    explicit_bzero(token, sizeof token);
    explicit_bzero(header, sizeof header);
    call->curl = curl_easy_init();
    return call->curl != NULL && call->headers != NULL;
}

static enum err explain(struct call *call, CURLcode code, char reason[KUBERNETES_REASON_MAX])
{
    long status = 0;
    curl_easy_getinfo(call->curl, CURLINFO_RESPONSE_CODE, &status);
    if (code == CURLE_OK && status / 100 == 2)
        return ERR_NONE;
    if (code != CURLE_OK) {
        snprintf(reason, KUBERNETES_REASON_MAX, "%s",
                 call->detail[0] != '\0' ? call->detail : curl_easy_strerror(code));
        return ERR_UNREACHABLE;
    }
    json_t *root = json_loadb((const char *)call->answer.data, call->answer.size, 0, NULL);
    snprintf(reason, KUBERNETES_REASON_MAX, "status %ld: %.200s%s", status,
             text_at(root, "message"),
             status == 403 ? "; the service account needs permission to list and patch pods" : "");
    json_decref(root);
    return status == 403 || status == 401 ? ERR_DENIED : ERR_UNREACHABLE;
}

static enum err perform(struct call *call, const char *url, char reason[KUBERNETES_REASON_MAX])
{
    CURL *curl = call->curl;
    bytes_clear(&call->answer);
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, ALLOW_PROTOCOLS, PROTOCOLS_HTTPS);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_CAINFO, call->path);
    curl_easy_setopt(curl, CURLOPT_CAPATH, NULL); /* do not trust the system's default CAs */
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, call->headers);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, (long)TIMEOUT_S);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, call->detail);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, call);
    return explain(call, curl_easy_perform(curl), reason);
}

/* Appends the URL of the pods of our namespace. */
static void add_url(const struct kubernetes_api *api, struct bytes *url)
{
    char space[256], text[PATH_SIZE];
    bool v6 = strchr(api->host, ':') != NULL;
    if (!read_line(api, "namespace", space, sizeof space))
        snprintf(space, sizeof space, "default");
    snprintf(text, sizeof text, "https://%s%s%s:%s/api/v1/namespaces/%s/pods", v6 ? "[" : "",
             api->host, v6 ? "]" : "", api->port, space);
    bytes_append_span(url, SPAN_TEXT(text));
}

static void add_escaped(struct call *call, struct bytes *url, const char *name, struct span value)
{
    char *escaped = curl_easy_escape(call->curl, (const char *)value.data, (int)value.size);
    bytes_append_span(url, SPAN_TEXT(name));
    if (escaped != NULL)
        bytes_append_span(url, SPAN_TEXT(escaped));
    curl_free(escaped);
}

enum err kubernetes_list_pods(const struct kubernetes_api *api, const char *label,
                              struct pods *pods, char reason[KUBERNETES_REASON_MAX])
{
    SCOPED(call) call = {0};
    SCOPED(bytes) next = {0};
    enum err err = begin(api, &call, reason) ? ERR_NONE : ERR_CONFIG;
    *pods = (struct pods){0};
    for (int page = 0; err == ERR_NONE && page < PAGES_MAX && (page == 0 || next.size > 0);
         page++) {
        SCOPED(bytes) url = {0};
        char limit[32];
        add_url(api, &url);
        snprintf(limit, sizeof limit, "?limit=%d", PAGE_PODS);
        bytes_append_span(&url, SPAN_TEXT(limit));
        add_escaped(&call, &url, "&labelSelector=", SPAN_TEXT(label));
        if (next.size > 0)
            add_escaped(&call, &url, "&continue=", bytes_span(&next));
        bytes_append(&url, "", 1);
        err = perform(&call, (const char *)url.data, reason);
        if (err == ERR_NONE && pods_read(bytes_span(&call.answer), pods, &next) != ERR_NONE) {
            snprintf(reason, KUBERNETES_REASON_MAX, "the response is not a list of pods");
            err = ERR_BAD_MESSAGE;
        }
    }
    return err;
}

enum err kubernetes_annotate(const struct kubernetes_api *api, const char *node,
                             const char *cluster, char reason[KUBERNETES_REASON_MAX])
{
    SCOPED(call) call = {0};
    SCOPED(bytes) url = {0};
    SCOPED(bytes) body = {0};
    struct json_out json = {.to = &body};
    char host[256] = "";
    const char *pod = getenv("POD_NAME");
    if (!begin(api, &call, reason) || gethostname(host, sizeof host - 1) != 0)
        return ERR_CONFIG;
    call.headers = curl_slist_append(call.headers, "Content-Type: application/merge-patch+json");
    add_url(api, &url);
    add_escaped(&call, &url, "/", SPAN_TEXT(pod != NULL && pod[0] != '\0' ? pod : host));
    bytes_append(&url, "", 1);
    json_out_begin(&json, NULL, '{');
    json_out_begin(&json, "metadata", '{');
    json_out_begin(&json, "annotations", '{');
    json_out_text(&json, "changeagent/node-id", SPAN(node, strnlen(node, 32)));
    json_out_text(&json, "changeagent/cluster", SPAN(cluster, strnlen(cluster, 32)));
    while (json.depth > 0)
        json_out_end(&json, '}');
    bytes_append(&body, "", 1);
    curl_easy_setopt(call.curl, CURLOPT_CUSTOMREQUEST, "PATCH");
    curl_easy_setopt(call.curl, CURLOPT_POSTFIELDS, (const char *)body.data);
    return perform(&call, (const char *)url.data, reason);
}
