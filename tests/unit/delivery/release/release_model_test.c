/* release_model_test.c - the invariants of staged releases and large publishes, in seeded runs.
 *
 * The pure cores of the publisher, the machine and the writer behind a marker run against a model
 * of the cluster, with kills, pauses, late watches, restores and competing commands. A violation
 * names its seed and the number of the invariant:
 *
 *   1. The prefix never holds a value of a release that was not promoted.
 *   2. A stage passes only on answers to its latest plan. Silence is never health.
 *   3. A machine tries a release at most once, and only after a linearizable read has shown it
 * open.
 *   4. Every trial ends in promotion or revert, with or without publisher and cluster. Promotion
 *      causes no second reload.
 *   5. A directory without a marker holds no part of an unfinished publish, and `base` is its last
 *      complete state.
 *
 * SEED=n in the environment runs and traces one seed. The requests, the files and the holding back
 * behind a marker are part of the model, so only the tests with real processes cover their code. */
#include "tests/kit/release_machine_kit.h"
#include "tests/kit/release_publisher_kit.h"

enum { SEEDS = 10000, CALM_SEEDS = 50, ROUNDS = 60, PUBLISHERS = 3, WRITERS = 2 };

static struct machine machines[MACHINES];
static struct publisher publishers[PUBLISHERS];
static struct writer writers[WRITERS];
static struct tree last_tree;

static void open_world(uint64_t seed)
{
    cluster_open(seed);
    last_tree = new_tree();
    for (unsigned i = 0; i < MACHINES; i++)
        machines[i] = (struct machine){.number = i, .copy = head(), .live = head()->files};
}

static void kill_commands(void)
{
    for (unsigned i = 0; i < PUBLISHERS; i++)
        publisher_close(&publishers[i]);
    for (unsigned i = 0; i < WRITERS; i++)
        writer_close(&writers[i]);
}

static void writer_turn(struct writer *writer)
{
    while (writer->is_running && world.now_ms >= writer->paused_ms) {
        if (fault(200)) {
            writer->paused_ms = world.now_ms + below(3000);
            return;
        }
        if (fault(30))
            writer_close(writer);
        else
            writer_step(writer);
    }
}

static void run_round(uint64_t duration_ms)
{
    world.now_ms += duration_ms;
    cluster_expire();
    for (unsigned i = 0, first = below(MACHINES); i < MACHINES; i++) {
        unsigned turn = (first + i) % MACHINES;
        machine_turn(&machines[turn]);
        if (turn < PUBLISHERS)
            publisher_turn(&publishers[turn]);
        if (turn < WRITERS)
            writer_turn(&writers[turn]);
    }
}

/* ---- commands -------------------------------------------------------------------------------- */

/* A command is often repeated with the same tree. */
static const struct tree *choose_tree(void)
{
    if (chance(60))
        last_tree = new_tree();
    return &last_tree;
}

static void start_release(struct publisher *publisher)
{
    static const char *const stages[] = {"edge.canary*,50%,100%", "1,100%", "2", "100%"};
    const struct tree *tree = choose_tree();
    struct files result = apply_tree(tree, head()->files);
    if (has_marker(head()) || files_equal(&result, &head()->files))
        return;
    struct release_plan *plan = publisher_start(publisher, tree, chance(15));
    snprintf(plan->stages, sizeof plan->stages, "%s", stages[below(COUNT_OF(stages))]);
    plan->bake_s = below(4);
    plan->expect = 1 + below(3);
    plan->tolerate_percent = chance(40) ? 50 : 0;
    plan->no_promote = chance(15);
    plan->is_large = chance(25);
}

static void start_command(void)
{
    static const enum release_intent intents[] = {RELEASE_INTENT_RESUME, RELEASE_INTENT_RESUME,
                                                  RELEASE_INTENT_PROMOTE, RELEASE_INTENT_ABORT};
    struct publisher *publisher = &publishers[below(PUBLISHERS)];
    if (publisher->is_running || !chance(has_open_plan(head()) ? 12 : 60))
        return;
    if (chance(has_open_plan(head()) ? 25 : 90))
        start_release(publisher);
    else
        publisher_open(publisher, intents[below(COUNT_OF(intents))]);
}

/* The rehearsal lies between the diff and the claim, and can take long. */
static void start_writer(unsigned percent, unsigned inner_percent)
{
    struct writer *writer = &writers[below(WRITERS)];
    if (writer->is_running || !chance(has_marker(head()) ? 50 : percent))
        return;
    writer_open(writer, choose_tree(), chance(inner_percent) ? 1 : 0, head());
    writer->paused_ms = world.now_ms + (chance(40) ? below(12000) : 0);
}

/* ---- the end of a run ------------------------------------------------------------------------ */

static void run_rounds(unsigned count, uint64_t duration_ms)
{
    while (count-- > 0)
        run_round(duration_ms);
}

static void check_that_trials_end(void)
{
    kill_commands();
    world.fault_rate = 0;
    for (unsigned i = 0; i < MACHINES; i++) {
        machines[i].paused_ms = machines[i].late_ms[0] = machines[i].late_ms[1] = 0;
        machines[i].cut_ms = chance(30) ? UINT64_MAX : 0;
        machines[i].stale_ms = chance(30) ? UINT64_MAX : 0;
    }
    run_rounds(7, 11000);
    for (unsigned i = 0; i < MACHINES; i++)
        require(!machines[i].has_good, "4: a trial does not end");
    require(!has_open_plan(head()), "4: a release without a publisher does not expire");
}

static void check_that_a_fix_arrives(void)
{
    struct tree tree = new_tree();
    tree.deletes = true;
    for (unsigned i = 0; i < MACHINES; i++)
        machines[i].cut_ms = machines[i].stale_ms = 0;
    writer_open(&writers[0], &tree, 0, head());
    run_rounds(2, 1000);
    require(!has_marker(head()), "5: a marker cannot be removed");
    for (unsigned i = 0; i < MACHINES; i++)
        require(files_equal(&machines[i].live, &tree.files), "4: a fix does not arrive");
}

static void run_seed(uint64_t seed)
{
    open_world(seed);
    world.fault_rate = 1 + below(3);
    unsigned writer_percent = chance(25) ? 60 : 1;
    unsigned inner_percent = chance(50) ? 40 : 0;
    for (unsigned round = 0; round < ROUNDS; round++) {
        start_command();
        start_writer(writer_percent, inner_percent);
        for (unsigned i = 0; i < MACHINES; i++)
            machine_disturb(&machines[i]);
        if (fault(writer_percent / 3 + 5))
            cluster_write_key();
        if (fault(4))
            cluster_restore();
        run_round(200 + below(1600));
    }
    check_that_trials_end();
    check_that_a_fix_arrives();
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void run_calm_release(uint64_t seed, bool is_bad)
{
    open_world(seed);
    run_round(1000);
    publisher_start(&publishers[0], &last_tree, is_bad)->is_large = chance(50);
    run_rounds(40, 500);
    CHECK(!publishers[0].is_running);
}

TEST(without_faults_a_good_release_causes_one_reload_on_each_machine)
{
    for (uint64_t seed = 1; seed <= CALM_SEEDS; seed++) {
        run_calm_release(seed, false);
        CHECK(files_equal(&head()->files, &world.releases[1].result));
        for (unsigned i = 0; i < MACHINES; i++) {
            CHECK(files_equal(&machines[i].live, &head()->files));
            CHECK(machines[i].tried != 0 && machines[i].reloads == 1 && !machines[i].has_good);
        }
    }
}

TEST(without_faults_a_bad_release_reaches_only_the_canary)
{
    for (uint64_t seed = 1; seed <= CALM_SEEDS; seed++) {
        run_calm_release(seed, true);
        CHECK(head()->plan->cause == RELEASE_CAUSE_FAILED);
        for (unsigned i = 0; i < MACHINES; i++) {
            CHECK(files_equal(&machines[i].live, &world.releases[1].base));
            CHECK(machines[i].reloads == (i == MACHINES - 1 ? 2 : 0));
        }
    }
}

/* Seeds reach this order too rarely. */
TEST(the_base_of_a_subdirectory_is_not_within_a_publish_of_its_parent)
{
    open_world(1);
    writer_open(&writers[0], &(struct tree){.number = 100, .files = {{100, 100, 0, 0, 100}}}, 0,
                head());
    while (!head()->is_partial[0])
        writer_step(&writers[0]);
    writer_open(&writers[1], &(struct tree){.number = 101, .files = {{0, 0, 101, 101, 0}}}, 1,
                head());
    writer_turn(&writers[0]);
    writer_turn(&writers[1]);
    CHECK(files_equal(&head()->files, &(struct files){{100, 100, 101, 101, 100}}));
}

TEST(the_invariants_hold_in_every_seed)
{
    const char *only = getenv("SEED");
    world.is_traced = only != NULL;
    if (only != NULL) {
        run_seed(strtoull(only, NULL, 10));
        return;
    }
    memset(&sights, 0, sizeof sights);
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        run_seed(seed);
#define CHECK_SIGHT(name)                                     \
    print_message("%-20s %" PRIu64 "\n", #name, sights.name); \
    CHECK(sights.name >= 20);
    SIGHTS(CHECK_SIGHT)
}

TEST_MAIN()
