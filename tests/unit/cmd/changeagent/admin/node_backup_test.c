/* node backup, against a node whose snapshot takes long, or arrives corrupt or in part. */
#include "cmd/changeagent/admin/node_backup.h"

#include "client/c/handle/client.h"
#include "common/digest.h"
#include "common/file.h"
#include "common/text.h"
#include "tests/kit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static uint32_t calls, unready_calls;

enum fault { NONE, WRONG_SLICE_HASH, WRONG_ID, WRONG_BYTE, CUT_OFF };
enum { SLICE_BYTES = 7, FILE_BYTES = 10 };

/* The node that backup_read() stands for. */
static struct {
    struct bytes stream; /* empty: it has no snapshot */
    uint64_t head;
    uint8_t id[HASH_SIZE];
    uint64_t wrong_hash_at, end;
} node;

static void read_slice(uint64_t offset, struct ca_slice *slice)
{
    struct span data =
        SPAN(node.stream.data + offset, min_u64(SLICE_BYTES, node.stream.size - offset));
    struct digest digest = digest_of(data, DIGEST_SIZE);
    *slice = (struct ca_slice){.head = node.head,
                               .size = node.stream.size,
                               .hash_size = digest.size,
                               .data = node.stream.data + offset,
                               .data_size = data.size};
    memcpy(slice->id, node.id, sizeof node.id);
    memcpy(slice->hash, digest.bytes, digest.size);
    slice->hash[0] ^= offset / SLICE_BYTES == node.wrong_hash_at / SLICE_BYTES;
}

/* Replaces the library function. Beyond the end of the stream, it fails `unready_calls` times as
 * not ready, then as full. */
enum ca_code backup_read(struct ca *ca, int slot, const uint8_t id[32], uint64_t offset,
                         uint32_t bytes, struct ca_slice *slice)
{
    if (offset < node.end) {
        read_slice(offset, slice);
        return CA_OK;
    }
    ca->error.code = CA_TIMEOUT;
    snprintf(ca->error.name, sizeof ca->error.name, "%s",
             ++calls <= unready_calls ? "E_NOT_READY" : "E_NOSPACE");
    return ca->error.code;
}

void ca_slice_close(struct ca_slice *slice)
{
}

static uint32_t calls_of_backup(uint32_t unready, uint64_t timeout_ms)
{
    static struct ca ca;
    static struct args args;
    char parent[] = "/tmp/node_backup_test_XXXXXX", directory[64];
    CHECK(mkdtemp(parent) != NULL);
    snprintf(directory, sizeof directory, "%s/backup", parent);
    args.timeout_ms = timeout_ms;
    unready_calls = unready;
    calls = 0;
    CHECK(node_backup(&ca, &args, 0, directory, NULL) != 0);
    CHECK(rmdir(parent) == 0);
    return calls;
}

TEST(it_waits_for_the_snapshot_but_repeats_no_other_failure)
{
    CHECK(calls_of_backup(5, 0) == 6);
}

TEST(the_wait_ends_after_an_hour_or_at_the_given_timeout)
{
    CHECK(calls_of_backup(UINT32_MAX, 0) == 120);
    CHECK(calls_of_backup(UINT32_MAX, 1000) == 1);
}

/* Gives the node a snapshot of two files, with a fault `back` bytes before the end. */
static void offer(const char *second_name, enum fault fault, uint64_t back)
{
    const struct span content = SPAN_TEXT("0123456789");
    struct digest digest = digest_of(content, DIGEST_SIZE);
    char hex[2 * DIGEST_SIZE_MAX + 1], manifest[512];
    hex_encode(digest.bytes, digest.size, hex);
    node.head = (uint64_t)snprintf(manifest, sizeof manifest,
                                   "changeagent snapshot\nfiles 2\n%s 10 state.db\n%s 10 %s\n", hex,
                                   hex, second_name);
    bytes_assign(&node.stream, SPAN(manifest, node.head));
    hash_span(bytes_span(&node.stream), node.id);
    bytes_append_span(&node.stream, content);
    bytes_append_span(&node.stream, content);
    uint64_t at = node.stream.size - back;
    node.id[0] ^= fault == WRONG_ID;
    node.stream.data[at] ^= fault == WRONG_BYTE;
    node.wrong_hash_at = fault == WRONG_SLICE_HASH ? at : UINT64_MAX;
    node.end = fault == CUT_OFF ? at - at % SLICE_BYTES : node.stream.size;
}

/* Returns true if the backup succeeds. Only then may it have a manifest or its final name. */
static bool backs_up(bool has_draft)
{
    static struct ca ca;
    static struct args args;
    char parent[] = "/tmp/node_backup_test_XXXXXX", directory[64], draft[64], path[96];
    CHECK(mkdtemp(parent) != NULL);
    path_join(directory, sizeof directory, parent, "backup");
    path_join(draft, sizeof draft, parent, "draft");
    unready_calls = 0;
    bool is_done = node_backup(&ca, &args, 0, directory, has_draft ? draft : NULL) == 0;
    CHECK(is_done == (access(path_join(path, sizeof path, directory, "MANIFEST"), F_OK) == 0));
    CHECK(!has_draft || is_done == (access(directory, F_OK) == 0));
    CHECK(access(path_join(path, sizeof path, parent, "outside"), F_OK) != 0);
    CHECK(file_remove_tree(parent));
    bytes_close(&node.stream);
    node.end = 0;
    return is_done;
}

TEST(a_snapshot_that_is_corrupt_or_incomplete_is_no_backup)
{
    for (enum fault fault = NONE; fault <= CUT_OFF; fault++)
        for (uint64_t back = 1; back <= 2 * FILE_BYTES + 1; back++) {
            offer("log/1.db", fault, back);
            CHECK(backs_up(back % 2) == (fault == NONE));
        }
}

TEST(a_manifest_cannot_name_a_file_outside_the_backup_or_one_twice)
{
    static const char *const names[] = {"../outside", "log/../../outside", "/outside", "state.db"};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        offer(names[i], NONE, 1);
        CHECK(!backs_up(false));
    }
}

TEST_MAIN()
