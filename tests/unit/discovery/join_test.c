/* join_test.c - the wish to be a member, and what is learned on the way. */
#include "discovery/join.h"

#include "protocol/wire.h"
#include "tests/kit/test.h"

#include <stdio.h>

#define KEY "0123456789012345678901234567890123456789"
#define OLD "9876543210987654321098765432109876543210"
#define ONE "aaaaaaaaaabbbbbbbbbbccccccccccdddddddddd"

static uint64_t changed = 7;
static const char *wished_role = "voter";

static void pack_pair(struct bytes *out, const char *name, const char *value)
{
    wire_pack_text(out, SPAN_TEXT(name));
    wire_pack_text(out, SPAN_TEXT(value));
}

static void pack_row(struct bytes *out, const char *peer, const char *key, const char *name,
                     const char *state, uint64_t silent_ms)
{
    bool leaves = strcmp(state, "removed") == 0 || strcmp(state, "to leave") == 0;
    wire_pack_map(out, 10);
    wire_pack_counter(out, "changed", changed);
    pack_pair(out, "role", strcmp(state, "syncing") == 0 ? "learner" : "voter");
    pack_pair(out, "wish", leaves ? "none" : wished_role);
    wire_pack_counter(out, "incarnation", strcmp(key, KEY) == 0 ? 5 : 9);
    pack_pair(out, "peer", peer);
    pack_pair(out, "key", key);
    pack_pair(out, "name", name);
    wire_pack_text(out, SPAN_TEXT("later versions say more"));
    wire_pack_array(out, 1);
    wire_pack_u64(out, 7);
    pack_pair(out, "state", state);
    wire_pack_counter(out, "silent_ms", silent_ms);
}

static struct join begun(void)
{
    struct join join;
    join_begin(&join, "tcp://10.0.0.1:7600", "n2");
    CHECK(join.state == JOIN_UNKNOWN);
    CHECK(join_set_self(&join, SPAN_TEXT("tcp://10.0.0.2:7602 " KEY), 5, "") == ERR_NONE);
    CHECK(join.state == JOIN_REQUESTING);
    return join;
}

/* One member at least is known from the first ask, which wishes for nothing. */
static struct join with_members(void)
{
    struct join join = begun();
    SCOPED(bytes) rows = {0};
    char wish[JOIN_REQUEST_MAX];
    join_request(&join, wish);
    CHECK(wish[0] == 0);
    wire_pack_array(&rows, 1);
    pack_row(&rows, "tcp://10.0.0.1:7602", ONE, "n1", "voter", 0);
    join_on_reply(&join, &(struct join_reply){.rows = bytes_span(&rows), .done = true});
    CHECK(join.state == JOIN_REQUESTING && join.members_known);
    return join;
}

static void answer(struct join *join, const char *error, const struct bytes *rows, bool done)
{
    join_on_reply(join, &(struct join_reply){.error = SPAN_TEXT(error),
                                             .detail = SPAN_TEXT("because"),
                                             .rows = bytes_span(rows),
                                             .done = done});
}

TEST(the_wish_names_address_key_and_name)
{
    struct join join = with_members();
    char wish[JOIN_REQUEST_MAX];
    join_request(&join, wish);
    CHECK(strcmp(wish, "add peer=tcp://10.0.0.2:7602 key=" KEY " name=n2") == 0);
    join_begin(&join, "tcp://10.0.0.1:7600", "two words\n");
    CHECK(strcmp(join.name, "two_words_") == 0);
}

TEST(an_address_for_all_gives_way_to_the_detected_one)
{
    static const char *const any[] = {"tcp://*:7602 " KEY, "tcp://0.0.0.0:7602 " KEY,
                                      "tcp://[::]:7602 " KEY};
    for (size_t i = 0; i < COUNT_OF(any); i++) {
        struct join join;
        join_begin(&join, "tcp://10.0.0.1:7600", "n2");
        CHECK(join_set_self(&join, SPAN_TEXT(any[i]), 5, "10.0.0.9") == ERR_NONE);
        CHECK(strcmp(join.self.text, "tcp://10.0.0.9:7602 " KEY) == 0);
        join_begin(&join, "tcp://10.0.0.1:7600", "n2");
        CHECK(join_set_self(&join, SPAN_TEXT(any[i]), 5, "") == ERR_CONFIG);
    }
    struct join join;
    join_begin(&join, "tcp://[fd00::1]:7600", "n2");
    CHECK(join_set_self(&join, SPAN_TEXT("tcp://*:7602 " KEY), 5, "fd00::9") == ERR_NONE);
    CHECK(strcmp(join.self.text, "tcp://[fd00::9]:7602 " KEY) == 0);
}

TEST(localhost_with_a_cluster_elsewhere_is_refused_with_advice)
{
    static const char *const local[] = {"tcp://127.0.0.1:7602 " KEY, "tcp://localhost:7602 " KEY,
                                        "tcp://[::1]:7602 " KEY};
    for (size_t i = 0; i < COUNT_OF(local); i++) {
        struct join join;
        join_begin(&join, "tcp://10.0.0.1:7600", "n2");
        CHECK(join_set_self(&join, SPAN_TEXT(local[i]), 5, "") == ERR_CONFIG);
        CHECK(join.state == JOIN_REFUSED && strstr(join.reason, "consensus/listen"));
        join_begin(&join, "tcp://127.0.0.1:7600", "n2"); /* all on one machine */
        CHECK(join_set_self(&join, SPAN_TEXT(local[i]), 5, "") == ERR_NONE);
    }
}

TEST(what_is_no_address_is_refused)
{
    static const char *const wrong[] = {"", "tcp://10.0.0.2:7602", "ipc:///tmp/x " KEY,
                                        "tcp://10.0.0.2:0 " KEY, "tcp://10.0.0.2:7602 short"};
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        struct join join;
        join_begin(&join, "tcp://10.0.0.1:7600", "n2");
        CHECK(join_set_self(&join, SPAN_TEXT(wrong[i]), 5, "10.0.0.2") == ERR_CONFIG);
        CHECK(join.state == JOIN_REFUSED && join.reason[0] != 0);
    }
}

TEST(the_members_are_learned_from_every_answer)
{
    struct join join = with_members();
    SCOPED(bytes) rows = {0};
    wire_pack_array(&rows, 4);
    pack_row(&rows, "tcp://10.0.0.1:7602", ONE, "n1", "voter", 0);
    pack_row(&rows, "tcp://10.0.0.7:7602", OLD, "n7", "removed", 0);
    pack_row(&rows, "nonsense", "nonsense", "n8", "voter", 0);
    pack_row(&rows, "tcp://10.0.0.2:7602", KEY, "n2", "syncing", 0);
    answer(&join, "", &rows, false);
    CHECK(join.state == JOIN_REQUESTING);
    CHECK(join.member_count == 2);
    CHECK(strcmp(join.members[0].text, "tcp://10.0.0.1:7602 " ONE) == 0);
    answer(&join, "", &rows, true);
    CHECK(join.state == JOIN_REQUESTING); /* it does not vote yet */
}

/* The leader heard this node before its disk was lost, and takes the wish for fulfilled. */
TEST(a_member_of_another_incarnation_has_not_joined)
{
    struct join join = with_members();
    SCOPED(bytes) rows = {0};
    join.incarnation = 6;
    wire_pack_array(&rows, 1);
    pack_row(&rows, "tcp://10.0.0.2:7602", KEY, "n2", "voter", 0);
    answer(&join, "", &rows, true);
    CHECK(join.state == JOIN_REQUESTING);
    join.incarnation = 5;
    answer(&join, "", &rows, true);
    CHECK(join.state == JOIN_DONE);
}

TEST(a_refusal_is_asked_again_but_for_a_clone_or_another_history)
{
    struct join join = with_members();
    SCOPED(bytes) none = {0};
    answer(&join, "E_NO_LEADER", &none, false);
    CHECK(join.state == JOIN_REQUESTING && !join.members_known);
    CHECK(strcmp(join.reason, "E_NO_LEADER: because") == 0);
    answer(&join, "E_CLONE", &none, false);
    CHECK(join.state == JOIN_REFUSED);
    join = with_members();
    answer(&join, "E_HISTORY", &none, false);
    CHECK(join.state == JOIN_REFUSED);
}

/* The disk was lost with the keys: a new member, and the dead one of this name and address goes. */
TEST(the_dead_one_before_this_is_removed_first)
{
    struct join join = with_members();
    char wish[JOIN_REQUEST_MAX];
    SCOPED(bytes) rows = {0};
    wire_pack_array(&rows, 2);
    pack_row(&rows, "tcp://10.0.0.1:7602", ONE, "n1", "voter", 0);
    pack_row(&rows, "tcp://10.0.0.2:7602", OLD, "n2", "voter", 60000);
    answer(&join, "", &rows, false);
    join_request(&join, wish);
    CHECK(strcmp(wish, "remove key=" OLD) == 0);
    bytes_clear(&rows);
    wire_pack_array(&rows, 2);
    pack_row(&rows, "tcp://10.0.0.1:7602", ONE, "n1", "voter", 0);
    pack_row(&rows, "tcp://10.0.0.2:7602", OLD, "n2", "removed", 60000);
    answer(&join, "", &rows, true); /* the removal is done, not the joining */
    CHECK(join.state == JOIN_REQUESTING);
    join_request(&join, wish);
    CHECK(strncmp(wish, "add peer=", 9) == 0);
}

TEST(one_that_lives_or_bears_another_name_is_left_alone)
{
    struct join join = with_members();
    SCOPED(bytes) rows = {0};
    wire_pack_array(&rows, 4);
    pack_row(&rows, "tcp://10.0.0.2:7602", OLD, "n2", "voter", 4000);
    pack_row(&rows, "tcp://10.0.0.2:7602", OLD, "n3", "voter", 60000);
    pack_row(&rows, "tcp://10.0.0.4:7602", OLD, "n2", "voter", 60000);
    pack_row(&rows, "tcp://10.0.0.2:7602", KEY, "n2", "voter", 60000);
    answer(&join, "", &rows, false);
    CHECK(join.replaces[0] == 0);
}

/* Replies with a list in which this server has `state`; returns true if it requests a change. */
static bool requests_change(struct join *join, const char *state, bool stale)
{
    char operation[JOIN_REQUEST_MAX];
    SCOPED(bytes) rows = {0};
    wire_pack_array(&rows, state != NULL ? 2 : 1);
    pack_row(&rows, "tcp://10.0.0.1:7602", ONE, "n1", "voter", 0);
    if (state != NULL)
        pack_row(&rows, "tcp://10.0.0.2:7602", KEY, "n2", state, 0);
    join_on_reply(join, &(struct join_reply){.rows = bytes_span(&rows), .stale = stale});
    join_request(join, operation);
    return operation[0] != '\0';
}

TEST(a_server_does_not_undo_its_removal)
{
    struct join join = begun();
    join.returns.is_allowed = true;
    CHECK(requests_change(&join, NULL, false));
    CHECK(!requests_change(&join, "syncing", false));
    CHECK(!requests_change(&join, "to leave", false) && join.is_removed);
    CHECK(!requests_change(&join, "removed", false) && join.is_removed);
}

TEST(a_server_that_was_removed_before_its_start_may_return_once)
{
    struct join join = begun();
    CHECK(!requests_change(&join, "removed", false));
    join = begun();
    join.is_member = join.returns.is_allowed = true;
    CHECK(!requests_change(&join, "voter", true)); /* the list of a node without a leader */
    CHECK(requests_change(&join, "removed", false));
    CHECK(!requests_change(&join, "syncing", false));
    CHECK(requests_change(&join, "removed", false)); /* the next leader lacks the entry */
    changed++;
    CHECK(!requests_change(&join, "removed", false));
    CHECK(!requests_change(&join, NULL, false));
    join = begun();
    join.is_member = join.returns.is_allowed = true;
    CHECK(requests_change(&join, NULL, false)); /* the cluster has forgotten it */
}

TEST(a_certified_name_is_replaced_at_any_address)
{
    struct join join = with_members();
    SCOPED(bytes) rows = {0};
    join.is_certified = true;
    wire_pack_array(&rows, 1);
    pack_row(&rows, "tcp://10.0.0.4:7602", OLD, "n2", "voter", 60000);
    answer(&join, "", &rows, false);
    assert_string_equal(join.replaces, OLD);
    join.is_member = true; /* the other one may be its successor */
    answer(&join, "", &rows, false);
    assert_string_equal(join.replaces, "");
}

TEST(the_successor_of_a_replica_is_a_replica)
{
    static const char *const states[] = {"replica", "removed"};
    struct join join = with_members();
    char request[JOIN_REQUEST_MAX];
    for (size_t i = 0; i < COUNT_OF(states); i++) {
        SCOPED(bytes) rows = {0};
        wire_pack_array(&rows, 2);
        pack_row(&rows, "tcp://10.0.0.1:7602", ONE, "n1", "voter", 0);
        wished_role = "replica";
        pack_row(&rows, "tcp://10.0.0.2:7602", OLD, "n2", states[i], 60000);
        wished_role = "voter";
        answer(&join, "", &rows, false);
    }
    join_request(&join, request);
    assert_string_equal(request, "add peer=tcp://10.0.0.2:7602 key=" KEY " name=n2 role=replica");
}

/* Replies with a list in which another key has the name; returns the first letter of the request.
 */
static char request_beside_namesake(struct join *join, uint64_t silent_ms, bool stale)
{
    char operation[JOIN_REQUEST_MAX];
    SCOPED(bytes) rows = {0};
    join->is_certified = true;
    wire_pack_array(&rows, 1);
    pack_row(&rows, "tcp://10.0.0.4:7602", OLD, "n2", "voter", silent_ms);
    join_on_reply(join, &(struct join_reply){.rows = bytes_span(&rows), .stale = stale});
    join_request(join, operation);
    return operation[0];
}

TEST(a_new_key_waits_for_a_member_of_its_name_that_has_just_stopped)
{
    struct join join = begun();
    for (int i = 0; i < 2; i++) /* it was the leader */
        CHECK(request_beside_namesake(&join, 0, true) == '\0');
    CHECK(request_beside_namesake(&join, 50, false) == '\0');
    CHECK(request_beside_namesake(&join, 4999, false) == '\0');
    CHECK(request_beside_namesake(&join, 5000, false) == 'r');
    join = begun();
    CHECK(request_beside_namesake(&join, 50, false) == '\0');
    CHECK(request_beside_namesake(&join, 20, false) == 'a'); /* it is running */
    CHECK(request_beside_namesake(&join, 70, false) == 'a');
}

TEST(a_server_that_was_replaced_does_not_return)
{
    for (uint64_t silent_ms = 0; silent_ms <= 60000; silent_ms += 60000) {
        struct join join = begun();
        char operation[JOIN_REQUEST_MAX];
        SCOPED(bytes) rows = {0};
        join.is_certified = join.returns.is_allowed = true;
        wire_pack_array(&rows, 2);
        pack_row(&rows, "tcp://10.0.0.2:7602", KEY, "n2", "removed", 0);
        pack_row(&rows, "tcp://10.0.0.4:7602", ONE, "n2", "voter", silent_ms);
        answer(&join, "", &rows, true);
        join_request(&join, operation);
        assert_string_equal(operation, "");
        CHECK(strstr(join.reason, "replaced") != NULL);
        CHECK(!requests_change(&join, "removed", false)); /* nor when that one is removed, too */
    }
}

TEST(hostile_rows_end_nothing)
{
    static const uint8_t claims[] = {0xdd, 0x7f, 0xff, 0xff, 0xff};
    SCOPED(bytes) rows = {0};
    wire_pack_array(&rows, 1);
    pack_row(&rows, "tcp://10.0.0.1:7602", ONE, "n1", "voter", 0);
    for (size_t size = 0; size < rows.size; size++) {
        struct join join = begun();
        join_on_reply(&join, &(struct join_reply){.rows = SPAN(rows.data, size)});
        CHECK(join.member_count == 0 && join.state == JOIN_REQUESTING);
    }
    struct join join = begun();
    join_on_reply(&join, &(struct join_reply){.rows = SPAN(claims, sizeof claims)});
    CHECK(join.member_count == 0);
}

TEST_MAIN()
