/* read_test.c - every kind of read asks for the handle's consistency, and for its own writes. */
#include "client/c/handle/client.h"
#include "protocol/wire.h"
#include "tests/kit/client_kit.h"

static struct stage *stage;
static struct bytes request;

/* Returns a field of the request that the node has kept, or zeros. */
static struct wire_value field(const char *name)
{
    struct span rest = bytes_span(&request), whole;
    struct wire_value map, key, value = {0};
    CHECK(wire_next(&rest, &map));
    for (uint64_t i = 0; i < map.number; i++)
        if (wire_next(&rest, &key) && wire_take(&rest, &whole) && span_is(key.bytes, name))
            CHECK(wire_next(&whole, &value));
    return value;
}

static void check_read(enum ca_code code, uint64_t min_id)
{
    uint64_t max_lag_ms = stage->ca->options.max_lag_ms;
    CHECK(code == CA_REFUSED);
    CHECK(span_is(field("consistency").bytes, max_lag_ms > 0 ? "bounded" : "linearizable"));
    CHECK_NUMBER(field("max_lag_ms").number, max_lag_ms);
    CHECK_NUMBER(field("min_id").number, min_id);
    bytes_clear(&request);
}

static int set_up(void **unused)
{
    stage = stage_open(1, 5000);
    CHECK(put_text(stage->ca, "x", NULL, NULL) == CA_OK);
    atomic_store(&stage->nodes[0].kept_request, &request);
    return 0;
}

static int tear_down(void **unused)
{
    stage_close(stage);
    bytes_close(&request);
    return 0;
}

TEST(every_read_has_the_consistency_and_the_newest_id_of_its_handle)
{
    struct ca *ca = stage->ca;
    struct ca_page *page;
    ca->options.linearizable = true;
    for (ca->options.max_lag_ms = 0; ca->options.max_lag_ms <= 1; ca->options.max_lag_ms++) {
        check_read(ca_get(ca, 1, &page), 1);
        check_read(ca_get_key(ca, "k", &page), 1);
        check_read(ca_get_key_at(ca, "k", &(struct ca_point){0}, &page), 1);
        check_read(ca_scan(ca, &(struct ca_scan){0}, &page), 1);
        check_read(ca_scan_at(ca, &(struct ca_scan){0}, &(struct ca_point){0}, &page), 1);
        check_read(ca_list(ca, &(struct ca_query){0}, &page), 1);
        check_read(ca_history(ca, &(struct ca_history){.key = "k"}, &page), 1);
        check_read(ca_count(ca, &(struct ca_query){0}, &(struct ca_count){0}), 1);
        check_read(ca_head(ca, &(struct ca_head){0}), 1);
        check_read(ca_consumers(ca, &(struct ca_consumers){0}), 0);
    }
}

TEST(a_consumer_reads_its_position_linearizably_on_any_handle)
{
    struct ca_follow *follow;
    const struct ca_row *row;
    CHECK(ca_follow_open(stage->ca, &(struct ca_follow_options){.consumer = "c"}, &follow) ==
          CA_OK);
    check_read(ca_follow_next(follow, 5000, &row), 0);
    ca_follow_close(follow);
}

TEST_MAIN_FIXTURE(set_up, tear_down)
