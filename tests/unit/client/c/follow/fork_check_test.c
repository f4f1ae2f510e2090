/* fork_check_test.c - when a position may cross a fork, as in engines_test.py. This file stands in
 * for the requests and for the survey of the other nodes. */
#include "client/c/follow/fork_check.h"

#include "client/private.h"
#include "tests/kit/test.h"

enum { OLD = 1, NEW = 2, POSITION = 5 };

static struct client_request request;
static client_request_done *on_done;
static uint32_t node_with_old_history;

struct client_request *requests_open(struct ca *ca, enum message_type type)
{
    request = (struct client_request){.message.type = type};
    return &request;
}

void requests_start(struct ca *ca, struct client_request *started, client_request_done *done,
                    void *owner)
{
    started->owner = owner;
    on_done = done;
}

bool history_survey_find(struct ca *ca, uint64_t history, uint32_t slot, uint64_t other,
                         uint64_t began_ms, uint32_t *found)
{
    *found = history == OLD ? node_with_old_history : CLIENT_ANY;
    return true;
}

/* clang-format off */
void requests_cancel(struct ca *ca, struct client_request *cancelled) {}
uint32_t client_poll(struct ca *ca, uint32_t wait_ms) { return 0; }
/* clang-format on */

/* By default, the new history is a child of the old one, and has committed the position. */
struct fork {
    enum err result;
    uint64_t learned_id;
    bool is_earlier, is_uncommitted, is_unrelated, is_foreign, has_old_node;
    bool lacks_own_hash, hides_hashes;
    uint64_t first_id; /* of the reply to the request for a proof, */
    enum err refusal;  /* or its error */
};

static void reply_with_head(const struct fork *fork)
{
    char text[CURSOR_TEXT_MAX];
    const struct cursor head = {
        .cluster = {fork->is_foreign}, .history = NEW, .id = 9, .hash = {!fork->hides_hashes}};
    struct message reply = {.type = MESSAGE_HEAD_IS};
    cursor_print(&head, text);
    reply.head_is.cursor = SPAN_TEXT(text);
    reply.head_is.parent = SPAN_TEXT(fork->is_unrelated ? "0000000000000003" : "0000000000000001");
    reply.head_is.fork_id = POSITION - fork->is_earlier;
    reply.head_is.fork_committed = !fork->is_uncommitted;
    CHECK(span_equal(request.message.head.consistency, SPAN_TEXT("linearizable")));
    on_done(NULL, &request, &reply);
}

static void reply_to_proof(const struct fork *fork)
{
    struct cursor asked;
    const struct message reply = {MESSAGE_LIST_IS, .list_is.first_id = fork->first_id};
    CHECK(span_equal(request.message.list.consistency, SPAN_TEXT("linearizable")));
    CHECK(cursor_parse(request.message.list.cursor, &asked) == ERR_NONE);
    CHECK(asked.history == NEW && asked.id == POSITION && asked.hash[0] == 1);
    if (fork->refusal != ERR_NONE)
        client_set_error(&request.result.error, CA_REFUSED, fork->refusal, "");
    on_done(NULL, &request, fork->refusal == ERR_NONE ? &reply : NULL);
}

TEST(a_position_crosses_a_fork_only_with_a_proof)
{
    static const struct fork forks[] = {
        {ERR_NONE, .learned_id = POSITION},
        {ERR_NONE, .lacks_own_hash = true},
        {ERR_NONE, .has_old_node = true, .is_unrelated = true},
        {ERR_HISTORY, .learned_id = POSITION + 1},
        {ERR_HISTORY, .is_unrelated = true},
        {ERR_HISTORY, .is_foreign = true},
        {ERR_HISTORY, .is_earlier = true, .lacks_own_hash = true},
        {ERR_HISTORY, .is_uncommitted = true, .lacks_own_hash = true},
        {ERR_HISTORY, .is_earlier = true, .hides_hashes = true},
        {ERR_NONE, .is_earlier = true, .learned_id = POSITION, .first_id = POSITION + 1},
        {ERR_HISTORY, .is_earlier = true, .first_id = POSITION + 2},
        {ERR_HISTORY, .is_earlier = true, .refusal = ERR_AHEAD},
        {ERR_HISTORY, .is_earlier = true, .refusal = ERR_TRUNCATED},
        {ERR_DENIED, .is_earlier = true, .refusal = ERR_DENIED},
        {ERR_NO_LEADER, .is_earlier = true, .refusal = ERR_HISTORY}};
    for (const struct fork *fork = forks; fork < forks + COUNT_OF(forks); fork++) {
        struct fork_check check = {
            .position = {.history = OLD, .id = POSITION, .hash = {!fork->lacks_own_hash}},
            .learned_id = fork->learned_id,
            .needs_survey = true};
        node_with_old_history = fork->has_old_node ? 1 : CLIENT_ANY;
        fork_check_begin(&check);
        reply_with_head(fork);
        if (fork->first_id != 0 || fork->refusal != ERR_NONE) {
            CHECK(!fork_check_finish(&check));
            reply_to_proof(fork);
        }
        CHECK(fork_check_finish(&check));
        CHECK_STRING(check.error.name, fork->result != ERR_NONE ? err_name(fork->result) : "");
        CHECK_NUMBER(check.history, fork->has_old_node ? OLD : NEW);
        CHECK_NUMBER(check.slot, fork->has_old_node);
    }
}

TEST_MAIN()
