/* writer.c - writes one change on a REQ socket, and prints its id. */
#include <czmq.h>
#include <msgpack.h>

static zconfig_t *credentials;
static zsock_t *requests;
static const char *tag;
static const char *data;
static zuuid_t *txid;
static uint64_t born;

static _Noreturn void fail(const char *what, const char *why)
{
    fprintf(stderr, "%s: %s\n", what, why);
    _Exit(1);
}

/* The result is valid until the next call with the same `unpacked`, and as long as the frame. */
static msgpack_object decode(zframe_t *frame, msgpack_unpacked *unpacked)
{
    if (msgpack_unpack_next(unpacked, (char *)zframe_data(frame), zframe_size(frame), NULL) <= 0)
        fail("decode", "the message is not msgpack");
    return unpacked->data;
}

static bool is(msgpack_object value, const char *string)
{
    return value.type == MSGPACK_OBJECT_STR && value.via.str.size == strlen(string) &&
           memcmp(value.via.str.ptr, string, value.via.str.size) == 0;
}

/* An absent field is nil, and reads as 0, false or empty. */
static msgpack_object get(msgpack_object map, const char *key)
{
    for (uint32_t i = 0; map.type == MSGPACK_OBJECT_MAP && i < map.via.map.size; i++)
        if (is(map.via.map.ptr[i].key, key))
            return map.via.map.ptr[i].val;
    return (msgpack_object){.via.str = {0, NULL}};
}

/* The result is valid until the next call. */
static char *text(msgpack_object map, const char *key)
{
    static char copy[513];
    msgpack_object_str value = get(map, key).via.str;
    snprintf(copy, sizeof copy, "%.*s", (int)value.size, value.size > 0 ? value.ptr : "");
    return copy;
}

static msgpack_packer *pack(msgpack_packer *out, const char *string)
{
    msgpack_pack_str_with_body(out, string, strlen(string));
    return out;
}

static const char *credential(const char *path)
{
    const char *value = zconfig_get(credentials, path, NULL);
    if (value == NULL)
        fail(path, "missing from the credentials file");
    return value;
}

/* With the option ipv6, ZeroMQ ignores the IPv4 address of a name that has both. */
static bool has_ipv4(const char *endpoint)
{
    char host[256];
    struct addrinfo any = {0}, *all;
    bool found = false;
    if (sscanf(endpoint, "tcp://%255[^:[]", host) != 1 || getaddrinfo(host, NULL, &any, &all) != 0)
        return false;
    for (const struct addrinfo *each = all; each != NULL; each = each->ai_next)
        found = found || each->ai_family == AF_INET;
    freeaddrinfo(all);
    return found;
}

static zsock_t *open_socket(int type, const char *endpoint)
{
    zsock_t *socket = zsock_new(type);
    zsock_set_sndtimeo(socket, 3000);
    zsock_set_rcvtimeo(socket, 3000);
    zsock_set_ipv6(socket, !has_ipv4(endpoint));
    if (type == ZMQ_REQ) { /* without these options, a lost reply blocks the socket forever */
        zsock_set_req_relaxed(socket, 1);
        zsock_set_req_correlate(socket, 1);
    }
    if (credentials != NULL) {
        zsock_set_curve_serverkey(socket, credential("credentials/server-key"));
        zsock_set_curve_publickey(socket, credential("credentials/public-key"));
        zsock_set_curve_secretkey(socket, credential("credentials/secret-key"));
    }
    if (zsock_connect(socket, "%s", endpoint) != 0)
        fail(endpoint, "not an endpoint");
    return socket;
}

/* Returns nil if no reply arrives. A reply is valid until the next call. */
static msgpack_object exchange(void (*pack_request)(msgpack_packer *))
{
    static zframe_t *frame;
    static msgpack_unpacked reply;
    msgpack_sbuffer buffer = {0};
    pack_request(&(msgpack_packer){&buffer, msgpack_sbuffer_write});
    zframe_destroy(&frame);
    if (zsock_send(requests, "b", buffer.data, buffer.size) == 0)
        frame = zframe_recv(requests);
    msgpack_sbuffer_destroy(&buffer);
    return frame != NULL ? decode(frame, &reply) : (msgpack_object){0};
}

static void pack_hello(msgpack_packer *out)
{
    msgpack_pack_map(out, 2);
    pack(pack(out, "verb"), "hello");
    pack(pack(out, "certificate"), credentials ? credential("credentials/certificate") : "");
}

/* Retries for 10 s. Each attempt begins with hello, because the node may have restarted. */
static msgpack_object request(void (*pack_request)(msgpack_packer *))
{
    for (int64_t deadline = zclock_mono() + 10000;;) {
        msgpack_object reply = exchange(pack_hello);
        if (is(get(reply, "verb"), "hello_is"))
            reply = exchange(pack_request);
        bool is_late = zclock_mono() > deadline, is_lost = reply.type == MSGPACK_OBJECT_NIL;
        if (!is_lost && !is(get(reply, "verb"), "failed"))
            return reply;
        if (is_lost && is_late)
            fail("no reply", "check the node, the endpoint and the keys");
        if (!is_lost && (is_late || !get(reply, "retryable").via.boolean)) {
            char *error = strdup(text(reply, "error"));
            fail(error, text(reply, "detail"));
        }
        zclock_sleep((int)get(reply, "retry_after_ms").via.u64);
    }
}

static void pack_head(msgpack_packer *out)
{
    msgpack_pack_map(out, 1);
    pack(pack(out, "verb"), "head");
}

/* Every attempt has the same txid and born, so the change is written at most once. */
static void pack_put(msgpack_packer *out)
{
    msgpack_sbuffer buffer = {0};
    msgpack_packer body = {&buffer, msgpack_sbuffer_write};
    msgpack_pack_map(&body, 1);
    msgpack_pack_array(pack(&body, "changes"), 1);
    msgpack_pack_map(&body, 2);
    msgpack_pack_array(pack(&body, "tags"), 1);
    pack(&body, tag);
    msgpack_pack_bin_with_body(pack(&body, "data"), data, strlen(data));

    msgpack_pack_map(out, 4);
    pack(pack(out, "verb"), "put");
    msgpack_pack_bin_with_body(pack(out, "txid"), zuuid_data(txid), 16);
    msgpack_pack_uint64(pack(out, "born"), born);
    msgpack_pack_bin_with_body(pack(out, "body"), buffer.data, buffer.size);
    msgpack_sbuffer_destroy(&buffer);
}

int main(int argc, char **argv)
{
    if (argc < 4)
        fail("usage", "writer tcp://HOST:PORT TAG DATA [CREDENTIALS]");
    if (argc > 4 && (credentials = zconfig_load(argv[4])) == NULL)
        fail(argv[4], "cannot be read as a credentials file");
    zsys_handler_set(NULL); /* Ctrl-C ends the program */
    requests = open_socket(ZMQ_REQ, argv[1]);
    tag = argv[2];
    data = argv[3];
    txid = zuuid_new();
    born = get(request(pack_head), "born").via.u64;
    printf("%" PRIu64 "\n", get(request(pack_put), "id").via.u64);
    zsock_destroy(&requests);
    return 0;
}
