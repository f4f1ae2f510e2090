/* ours.c - puts and gets of changeagent, one request per message, over ZMTP without encryption. */
#include "tests/bench/rivals/load.h"

#include "common/clock.h"
#include "protocol/log/change.h"
#include "protocol/message.h"
#include "protocol/zmtp/zmtp_frame.h"

#include <stdio.h>
#include <stdlib.h>

/* The other systems get no tags. Ours has two of a thousand, because its users need them. */
enum { TAGS = 2, DISTINCT_TAGS = 1000 };

struct ours {
    struct zmtp zmtp;
    struct bytes body;
    uint64_t born; /* 0 until hello is answered */
    uint64_t txid[2];
};

static void require(enum err err)
{
    if (err == ERR_NONE)
        return;
    fprintf(stderr, "load: %s\n", err_name(err));
    exit(1);
}

static void send_message(struct ours *ours, const struct message *message)
{
    message_encode_map(message, zmtp_frame_begin(&ours->zmtp));
    require(zmtp_frame_end(&ours->zmtp, false));
}

static void flush_ours(struct conn *conn)
{
    struct ours *ours = conn->own;
    struct span waiting = zmtp_waiting(&ours->zmtp);
    bytes_append_span(&conn->out, waiting);
    zmtp_sent(&ours->zmtp, waiting.size);
}

/* A request with a slot ends when it is synced; one without continues. */
static void on_watch_page(struct conn *conn, const struct message *reply)
{
    const struct message_watch_page *page = &reply->watch_page;
    struct ours *ours = conn->own;
    if (page->synced && reply->request > 0) {
        load_acked((uint32_t)reply->request - 1, true);
        return;
    }
    if (page->synced)
        load_watched(conn, page->id + 1); /* like a revision, it begins at 1 */
    if (page->more)
        return;
    send_message(ours, &(struct message){.type = MESSAGE_WATCH_KEYS,
                                         .request = reply->request,
                                         .watch_keys = {.prefix = SPAN_TEXT("k"),
                                                        .cursor = page->cursor,
                                                        .resume = page->resume,
                                                        .block_ms = 5000,
                                                        .push = true}});
}

/* The result only counts the failures of requests with a slot, so the first one is printed. The
 * others, a hello or a watch, end the run. */
static void on_failure(const struct message *reply)
{
    static bool is_printed;
    const struct message_failed *failed = &reply->failed;
    bool is_fatal = reply->request == 0;
    if (is_fatal || !is_printed)
        fprintf(stderr, "rival-load: %s%.*s: %.*s\n", is_fatal ? "a hello or a watch failed: " : "",
                (int)failed->error.size, (const char *)failed->error.data, (int)failed->detail.size,
                (const char *)failed->detail.data);
    if (is_fatal)
        exit(1);
    is_printed = true;
}

static void on_reply(struct conn *conn, struct span frame)
{
    struct ours *ours = conn->own;
    struct message reply;
    const char *field;
    require(message_decode_map(frame, &reply, &field));
    if (reply.type == MESSAGE_WORKING)
        return;
    if (reply.type == MESSAGE_FAILED)
        on_failure(&reply);
    if (reply.type == MESSAGE_HELLO_IS)
        ours->born = reply.hello_is.born;
    else if (reply.type == MESSAGE_WATCH_PAGE)
        on_watch_page(conn, &reply);
    else
        load_acked((uint32_t)reply.request - 1, reply.type != MESSAGE_FAILED);
    if (reply.type == MESSAGE_PUT_DONE)
        ours->born = reply.put_done.born;
}

static size_t input_ours(struct conn *conn)
{
    struct ours *ours = conn->own;
    for (size_t taken = 0, size; taken < conn->in.size; taken += size) {
        struct zmtp_message message;
        enum err err;
        uint8_t *buffer = zmtp_receive_buffer(&ours->zmtp, &size);
        size = size < conn->in.size - taken ? size : conn->in.size - taken;
        memcpy(buffer, conn->in.data + taken, size);
        zmtp_received(&ours->zmtp, size);
        while ((err = zmtp_next(&ours->zmtp, &message)) == ERR_NONE)
            on_reply(conn, message.frames[0]);
        require(err == ERR_NOT_FOUND ? ERR_NONE : err);
    }
    return conn->in.size;
}

static bool exchange(struct conn *conn)
{
    flush_ours(conn);
    if (!load_say(conn) || !load_more(conn))
        return false;
    load_taken(conn, input_ours(conn));
    return true;
}

static bool open_ours(struct conn *conn)
{
    static const struct zmtp_options options = {.type = "DEALER", .frame_max = MiB(8)};
    struct ours *ours = conn->own = bytes_zeroed(1, sizeof *ours);
    random_fill(ours->txid, sizeof ours->txid);
    zmtp_open(&ours->zmtp, &options, (struct zmtp_keys){0}, NULL);
    while (ours->zmtp.step != ZMTP_READY)
        if (!exchange(conn))
            return false;
    /* Without notices, a watch that waits for its turn to download would fail with E_BUSY. */
    send_message(ours, &(struct message){.type = MESSAGE_HELLO, .hello.notices = true});
    while (ours->born == 0)
        if (!exchange(conn))
            return false;
    return true;
}

static void add_change(struct ours *ours, struct span payload)
{
    struct change change = {.has_key = true, .key = load_next_key(), .data = payload};
    char tags[TAGS][16];
    ours->txid[0]++;
    for (uint64_t i = 0; i < TAGS; i++) {
        snprintf(tags[i], sizeof tags[i], "tag-%u",
                 (unsigned)((ours->txid[0] * TAGS + i) % DISTINCT_TAGS));
        change.tags.at[change.tags.count++] = SPAN_TEXT(tags[i]);
    }
    change_body_add(&ours->body, &change);
}

static void write_batch_ours(struct conn *conn, uint32_t slot, struct span payload, uint32_t count)
{
    struct ours *ours = conn->own;
    bytes_clear(&ours->body);
    change_body_begin(&ours->body, count);
    for (uint32_t i = 0; i < count; i++)
        add_change(ours, payload);
    send_message(ours, &(struct message){.type = MESSAGE_PUT,
                                         .request = slot + 1,
                                         .put = {.txid = SPAN(ours->txid, sizeof ours->txid),
                                                 .born = ours->born,
                                                 .attempt = 1,
                                                 .body = bytes_span(&ours->body)}});
}

static void write_ours(struct conn *conn, uint32_t slot, struct span payload)
{
    write_batch_ours(conn, slot, payload, 1);
}

static void read_ours(struct conn *conn, uint32_t slot, bool linearizable)
{
    const char *consistency = linearizable ? "linearizable" : "local";
    send_message(conn->own, &(struct message){.type = MESSAGE_GET,
                                              .request = slot + 1,
                                              .get = {.key = load_next_key(),
                                                      .consistency = SPAN_TEXT(consistency)}});
}

static void read_all_ours(struct conn *conn, uint32_t slot, uint64_t count)
{
    send_message(conn->own, &(struct message){.type = MESSAGE_WATCH_KEYS,
                                              .request = slot + 1,
                                              .watch_keys.prefix = SPAN_TEXT("k")});
}

static void watch_ours(struct conn *conn)
{
    send_message(conn->own, &(struct message){.type = MESSAGE_WATCH_KEYS,
                                              .watch_keys.prefix = SPAN_TEXT("k")});
}

const struct protocol protocol_ours = {"ours",           open_ours,     write_ours,
                                       flush_ours,       input_ours,    read_ours,
                                       write_batch_ours, read_all_ours, watch_ours};
