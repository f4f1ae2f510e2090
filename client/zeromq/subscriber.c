/* subscriber.c - prints the changes of one tag from a SUB socket, and fills gaps over REQ. */
#include <czmq.h>
#include <msgpack.h>

static zconfig_t *credentials;
static zsock_t *requests;
static const char *tag;
static uint64_t position, target;

static _Noreturn void fail(const char *what, const char *why)
{
    fprintf(stderr, "%s: %s\n", what, why);
    _Exit(1);
}

/* Decodes a frame. The result is valid until the frame is destroyed or `unpacked` is used again. */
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

/* Returns a field of a map. An absent field is returned as nil, which reads as 0, false or
 * empty. */
static msgpack_object get(msgpack_object map, const char *key)
{
    for (uint32_t i = 0; map.type == MSGPACK_OBJECT_MAP && i < map.via.map.size; i++)
        if (is(map.via.map.ptr[i].key, key))
            return map.via.map.ptr[i].val;
    return (msgpack_object){.via.str = {0, NULL}};
}

/* Returns a field of a map as a C string, which is valid until the next call. */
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

/* Returns true if the endpoint's host has an IPv4 address. The ipv6 socket option must then stay
 * off, because it makes ZeroMQ ignore the IPv4 address of a dual-stack host. */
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

/* Sends a request, and returns the reply, or nil if no reply arrives. A reply is valid until the
 * next call. */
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

static void check_history(msgpack_object message)
{
    static char first[17];
    const char *history = text(message, "history");
    if (first[0] == '\0')
        snprintf(first, sizeof first, "%.16s", history);
    if (history[0] != '\0' && strcmp(history, first) != 0)
        fail("history", "the log was replaced");
}

/* Sends a request, retrying for 10 s. Each attempt begins with the `hello` handshake, because the
 * node may have restarted. */
static msgpack_object request(void (*pack_request)(msgpack_packer *))
{
    for (int64_t deadline = zclock_mono() + 10000;;) {
        msgpack_object reply = exchange(pack_hello);
        if (is(get(reply, "verb"), "hello_is")) {
            check_history(reply);
            reply = exchange(pack_request);
        }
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

static void deliver(msgpack_object change)
{
    position = get(change, "id").via.u64;
    printf("%" PRIu64 " ", position);
    if (get(change, "delete").via.boolean)
        printf("deleted");
    else
        msgpack_object_print(stdout, get(change, "data"));
    printf("\n");
    fflush(stdout);
}

static void pack_list(msgpack_packer *out)
{
    msgpack_pack_map(out, 6);
    pack(pack(out, "verb"), "list");
    msgpack_pack_uint64(pack(out, "since"), position);
    msgpack_pack_uint64(pack(out, "min_id"), target);
    msgpack_pack_uint64(pack(out, "limit"), 1000);
    msgpack_pack_uint64(pack(out, "bytes"), 32768);
    msgpack_pack_array(pack(out, "tags"), 1);
    pack(out, tag);
}

static void catch_up(uint64_t id)
{
    target = id;
    do {
        msgpack_object page = request(pack_list);
        msgpack_object_array changes = get(page, "changes").via.array;
        for (uint32_t i = 0; i < changes.size; i++)
            deliver(changes.ptr[i]);
        if (get(page, "scanned_to").via.u64 > position)
            position = get(page, "scanned_to").via.u64;
    } while (position < target);
}

static void handle(msgpack_object message)
{
    check_history(message);
    if (is(get(message, "verb"), "failed")) {
        fprintf(stderr, "subscription: %s\n", text(message, "detail"));
        /* A restarted node rejects the subscription until it gets our certificate again. catch_up()
         * sends the certificate in its hello. */
        catch_up(position);
    }
    if (get(message, "contact_ms").via.u64 > 10000)
        fail("stream", "the node has lost contact with its cluster");
    if (get(message, "prev").via.u64 > position) /* we missed the previous change */
        catch_up(get(message, "prev").via.u64);
    if (is(get(message, "verb"), "event") && get(message, "id").via.u64 > position)
        deliver(message);
}

/* Prints the changes from the stream, and returns when the stream has been silent for 3 s. The node
 * publishes a heartbeat on the topic "h" every 400 ms. */
static void follow(zsock_t *stream)
{
    static msgpack_unpacked unpacked;
    char topic[300];
    size_t size = (size_t)snprintf(topic, sizeof topic, "t%.256s", tag) + 1; /* with the NUL */
    zsock_set_subscribe(stream, "h");
    zsock_set_subscribe(stream, topic);
    for (zmsg_t *frames; (frames = zmsg_recv(stream)) != NULL; zmsg_destroy(&frames)) {
        zframe_t *name = zmsg_first(frames), *body = zmsg_next(frames);
        bool is_ours = zframe_size(name) == size && memcmp(zframe_data(name), topic, size) == 0;
        if (body == NULL) /* the welcome message of a new connection */
            catch_up(position);
        else if (is_ours || zframe_streq(name, "h")) /* other topics can have the same prefix */
            handle(decode(body, &unpacked));
    }
}

int main(int argc, char **argv)
{
    if (argc < 4 || argv[3][strspn(argv[3], "0123456789")] != '\0')
        fail("usage", "subscriber tcp://HOST:PORT TAG POSITION [CREDENTIALS]");
    if (argc > 4 && (credentials = zconfig_load(argv[4])) == NULL)
        fail(argv[4], "cannot be read as a credentials file");
    zsys_handler_set(NULL); /* Ctrl-C ends the program */
    requests = open_socket(ZMQ_REQ, argv[1]);
    tag = argv[2];
    position = strtoull(argv[3], NULL, 10);
    for (;;) {
        msgpack_object hello = request(pack_hello);
        bool is_tenant = get(hello, "tenant_stream").via.str.size > 0;
        char address[300], *port = strrchr(is_tenant ? argv[1] : text(hello, "stream"), ':');
        if (port == NULL)
            fail("no stream", text(hello, "no_stream"));
        int host_size = (int)(strrchr(argv[1], ':') - argv[1]);
        snprintf(address, sizeof address, "%.*s%s", host_size, argv[1], port);
        zsock_t *stream = open_socket(ZMQ_SUB, address);
        follow(stream);
        zsock_destroy(&stream);
        fprintf(stderr, "the stream is silent; reconnecting\n");
    }
}
