/* node backup, against a node whose snapshot takes longer than the timeout of a call. */
#include "cmd/changeagent/admin/node_backup.h"

#include "client/c/handle/client.h"
#include "tests/kit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static uint32_t calls, unready_calls;

/* Replaces the library function. It fails `unready_calls` times as not ready, then as full. */
enum ca_code backup_read(struct ca *ca, int slot, const uint8_t id[32], uint64_t offset,
                         uint32_t bytes, struct ca_slice *slice)
{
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

TEST_MAIN()
