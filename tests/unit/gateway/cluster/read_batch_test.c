#include "gateway/cluster/read_batch.h"

#include "tests/kit/test.h"

TEST(a_batch_takes_reads_of_its_name_until_it_closes)
{
    struct read_batches batches = {.lock = PTHREAD_MUTEX_INITIALIZER};
    struct read_batch_member members[5] = {0};
    CHECK(read_batch_join(&batches, &members[0], SPAN_TEXT("a")));
    CHECK(!read_batch_join(&batches, &members[1], SPAN_TEXT("a")));
    CHECK(read_batch_join(&batches, &members[2], SPAN_TEXT("b")));
    CHECK(!read_batch_join(&batches, &members[3], SPAN_TEXT("a")));
    read_batch_close(&batches, &members[0]);
    CHECK(read_batch_join(&batches, &members[4], SPAN_TEXT("a")));
    CHECK(members[0].next == &members[1] && members[1].next == &members[3]);
    CHECK(members[3].next == NULL);
    read_batch_close(&batches, &members[2]);
    read_batch_close(&batches, &members[4]);
}

TEST_MAIN()
