/* write_results_test.c - a write is reported as not done only if no copy can reach the log. */
#include "protocol/wire.h"
#include "tests/kit/api_kit.h"

enum { BORN = 500, DEADLINE_MS = 100 };

static const uint8_t txid[TXID_SIZE] = {7};
static uint64_t epoch;

/* Returns the hash of the body. */
static uint64_t send_put_with(const char *data, const char *ack, bool has_deadline)
{
    SCOPED(bytes) body = {0};
    const struct change_terms terms = {
        .deadline = has_deadline ? KIT_TS + DEADLINE_MS * UINT64_C(1000000) : 0};
    change_body_begin_on(&body, &terms, 1);
    change_body_add(&body, &(struct change){.data = SPAN_TEXT(data)});
    writes_put(api, &client,
               &(struct message){.type = MESSAGE_PUT,
                                 .put = {.txid = SPAN(txid, TXID_SIZE),
                                         .born = BORN,
                                         .ack = SPAN_TEXT(ack),
                                         .body = bytes_span(&body)}});
    end_turn();
    return change_body_hash(bytes_span(&body), true);
}

static uint64_t send_put(void)
{
    return send_put_with("x", "", false);
}

static void send_outcome(bool aborts)
{
    outcomes_request(
        api, &client,
        &(struct message){
            .type = MESSAGE_OUTCOME,
            .outcome = {.txid = SPAN(txid, TXID_SIZE), .born = BORN, .abort = aborts}});
    end_turn();
}

static void refuse_copy(const char *error)
{
    const struct message message = {
        .type = MESSAGE_REFUSED,
        .refused = {.txids = SPAN(txid, TXID_SIZE), .error = SPAN_TEXT(error)}};
    CHECK(writes_on_refused(api, 0, &message) == ERR_NONE);
    end_turn();
}

/* Returns true if anything is proposed to the new leader. */
static bool change_leader(uint64_t leader)
{
    const struct message message = {
        .type = MESSAGE_LEADER_IS,
        .leader_is = {.epoch = ++epoch, .leader = leader, .log_now = KIT_TS}};
    count_sent(MESSAGE_PROPOSE);
    CHECK(node_state_on_leader(api, 0, &message) == ERR_NONE);
    end_turn();
    return count_sent(MESSAGE_PROPOSE) > 0;
}

static struct effect done(uint64_t body_hash)
{
    struct effect effect = {
        .change_count = 1, .index = KIT_INDEX, .first_id = 5, .last_id = 5, .body_hash = body_hash};
    memcpy(effect.txid, txid, TXID_SIZE);
    return effect;
}

static void apply(struct effect effect)
{
    SCOPED(bytes) links = {0};
    effect_link_append(&links, api->state.hash, NULL, 0, (struct span){0});
    effect.links = bytes_span(&links);
    writes_on_effect(api, &effect);
}

/* The lookup must wait for a read index, or it could miss a write that is committed. */
static void look_up(const struct effect *found)
{
    SCOPED(bytes) effects = {0};
    confirm_index(KIT_INDEX + 1, "");
    CHECK_NUMBER(count_sent(MESSAGE_OUTCOMES), 0);
    api->state.applied_index++;
    end_turn();
    CHECK_NUMBER(count_sent(MESSAGE_OUTCOMES), 1);
    if (found != NULL)
        effect_encode(found, &effects);
    const struct message reply = {
        .type = MESSAGE_OUTCOMES_ARE,
        .outcomes_are = {.ticket = net.sent[MESSAGE_OUTCOMES].outcomes.ticket,
                         .effects = bytes_span(&effects)}};
    CHECK(outcomes_on_reply(api, 0, &reply) == ERR_NONE);
}

static void read_hash(void)
{
    uint64_t ticket = net.sent[MESSAGE_READ].read.ticket;
    CHECK(count_sent(MESSAGE_READ) == 1 && net.sent[MESSAGE_READ].read.since == 4);
    writes_on_page(api, pending_reads_find_query(&api->pending_reads, ticket),
                   &(struct message_page){0});
}

static void check_error(const char *error, const char *outcome)
{
    CHECK_STRING(next_reply(), error);
    CHECK_STRING(net.reply.outcome, outcome);
}

TEST(the_refusal_of_one_of_two_copies_settles_nothing)
{
    const char *errors[] = {"E_BUSY", "E_NO_LEADER", "E_ABORTED", "E_REJECTED", "E_VALIDATOR"};
    for (size_t i = 0; i < COUNT_OF(errors); i++) {
        open_api();
        send_put();
        CHECK(change_leader(2));
        refuse_copy(errors[i]);
        CHECK_STRING(next_reply(), "");
        pass_ms(PENDING_WRITES_KEEP_MS);
        check_error("E_OPEN", "open");
    }
}

TEST(the_refusal_of_an_abort_is_not_taken_for_that_of_its_put)
{
    open_api();
    send_put();
    send_outcome(true);
    refuse_copy("E_BUSY");
    CHECK_STRING(next_reply(), "");
}

TEST(a_write_that_is_given_up_is_open_if_it_was_proposed_and_is_never_proposed_again)
{
    for (int way = 0; way < 6; way++) {
        bool was_proposed = way % 2, has_deadline = way / 2 == 1, is_cut_off = way / 2 == 2;
        open_api();
        api->state.leader = was_proposed;
        send_put_with("x", "", has_deadline);
        CHECK(!change_leader(0));
        if (is_cut_off)
            writes_give_up_all(api, NULL);
        pass_ms(has_deadline ? DEADLINE_MS + PENDING_WRITES_GRACE_MS : PENDING_WRITES_KEEP_MS);
        check_error(was_proposed   ? "E_OPEN"
                    : has_deadline ? "E_ABORTED"
                                   : "E_NO_LEADER",
                    was_proposed ? "open" : "none");
        CHECK(!change_leader(2));
    }
}

TEST(a_put_and_an_abort_go_to_each_new_leader_and_to_a_restarted_consensus)
{
    for (int is_abort = 0; is_abort <= 1; is_abort++) {
        open_api();
        if (is_abort)
            send_outcome(true);
        else
            send_put();
        CHECK(change_leader(1) && change_leader(2));
        node_state_on_consensus_lost(api, 0);
        epoch--; /* its new epoch happens to equal the old one */
        CHECK(change_leader(2));
    }
}

TEST(a_write_is_not_proposed_again_at_its_deadline)
{
    open_api();
    send_put_with("x", "", true);
    pass_ms(DEADLINE_MS - 1);
    CHECK(change_leader(2));
    pass_ms(1);
    CHECK(!change_leader(3));
}

TEST(an_outcome_answers_only_the_same_body_in_the_same_scope)
{
    open_api();
    struct effect effect = done(send_put());
    send_put_with("y", "", false);
    check_error("E_BUSY", "none");
    effect.scope++;
    apply(effect);
    effect = done(effect.body_hash + 1);
    effect.err = ERR_TXID_REUSED; /* the other body, through another node */
    apply(effect);
    CHECK_STRING(next_reply(), "");
    apply(done(effect.body_hash));
    CHECK_STRING(next_reply(), "E_TXID_REUSED");
}

/* An earlier attempt can have passed before the validator was added. */
TEST(a_rejected_put_gets_the_outcome_of_an_earlier_attempt)
{
    const char *replies[] = {"put_done", "E_TXID_REUSED", "E_REJECTED"};
    for (uint64_t i = 0; i < COUNT_OF(replies); i++) {
        open_api();
        const struct effect earlier = done(send_put() + i);
        refuse_copy("E_REJECTED");
        look_up(i < 2 ? &earlier : NULL);
        if (i == 0)
            read_hash();
        CHECK_STRING(next_reply(), replies[i]);
    }
}

TEST(an_outcome_that_is_not_found_is_open_unless_it_may_be_forgotten)
{
    for (uint64_t floor = BORN; floor <= BORN + 1; floor++) {
        open_api();
        api->state.outcome_floor = floor;
        send_outcome(false);
        look_up(NULL);
        check_error(floor > BORN ? "E_OUTCOME_EXPIRED" : "E_OPEN", "open");
    }
}

TEST(an_abort_that_comes_too_late_reports_the_write)
{
    struct effect reused = done(2);
    open_api();
    send_outcome(true);
    reused.err = ERR_TXID_REUSED;
    apply(reused);
    CHECK_STRING(next_reply(), "");
    apply(done(1));
    read_hash();
    CHECK_STRING(next_reply(), "outcome_is");
}

/* The reply to a retry needs the hash of the change from storage. */
TEST(a_committed_put_whose_hash_cannot_be_read_is_not_reported_as_not_done)
{
    for (int is_lost = 0; is_lost <= 1; is_lost++) {
        open_api();
        const struct effect duplicate = done(send_put());
        writes_on_effect(api, &duplicate);
        if (is_lost)
            reads_on_storage_lost(api);
        else
            pass_ms(10000);
        check_error("E_OPEN", "open");
    }
}

TEST(ack_sent_waits_for_a_leader)
{
    open_api();
    api->state.leader = 0;
    send_put_with("x", "sent", false);
    send_put_with("x", "sent", false);
    CHECK_STRING(next_reply(), "");
    CHECK(change_leader(1));
    CHECK_STRING(next_reply(), "put_done");
}

static void report_members(uint64_t voter_match)
{
    SCOPED(bytes) rows = {0};
    const char *roles[] = {"voter", "replica", "voter"};
    const uint64_t matches[] = {voter_match, 0, KIT_INDEX};
    wire_pack_array(&rows, COUNT_OF(roles));
    for (size_t i = 0; i < COUNT_OF(roles); i++) {
        wire_pack_map(&rows, 2);
        wire_pack_counter(&rows, "match", matches[i]);
        wire_pack_text(&rows, SPAN_TEXT("role"));
        wire_pack_text(&rows, SPAN_TEXT(roles[i]));
    }
    const struct message message = {
        .type = MESSAGE_MEMBERS_ARE,
        .members_are = {.ticket = api->ack_all.ticket = 1, .members = bytes_span(&rows)}};
    CHECK(ack_all_on_members(api, 0, &message) == ERR_NONE);
}

TEST(ack_all_is_reported_only_if_every_voter_has_the_put)
{
    for (int is_stored = 0; is_stored <= 1; is_stored++) {
        open_api();
        apply(done(send_put_with("x", "all", false)));
        report_members(KIT_INDEX - 1);
        CHECK_STRING(next_reply(), "");
        pass_ms(is_stored ? 0 : 2000);
        report_members(KIT_INDEX - 1 + is_stored);
        CHECK_STRING(next_reply(), "put_done");
        CHECK_STRING(net.reply.ack, is_stored ? "all" : "quorum");
    }
}

TEST_MAIN_FIXTURE(NULL, close_api)
