/* sync_progress_test.c - when a state counts as applied, and how --once ends. */
#include "delivery/sync/sync_progress.h"

#include "client/program/exit_code.h"
#include "tests/kit/test.h"

enum { RUNNING = 99 };

static const struct retry idle, wanted = {.state = RETRY_WANTED};
static const struct retry failed = {.state = RETRY_DEFERRED, .failure = {"disk full"}};
static const struct retry rejected = {.is_rejected = true, .failure = {"check"}};
static const struct sync_progress applied = {.open = &idle,
                                             .update = &idle,
                                             .reload = &idle,
                                             .has_copy = true,
                                             .is_synced = true,
                                             .is_current = true,
                                             .has_base = true,
                                             .is_built = true};

static int exit_code(const struct sync_progress *progress, bool has_state_in_use)
{
    int code = RUNNING;
    sync_progress_finish_once(progress, has_state_in_use, &code);
    return code;
}

TEST(once_exits_with_the_outcome_of_a_current_state)
{
    struct sync_progress progress = applied;
    CHECK_NUMBER(exit_code(&progress, true), EXIT_OK);
    progress.owes_reload = true;
    CHECK_NUMBER(exit_code(&progress, true), RUNNING);
    progress.reload = &failed;
    CHECK_NUMBER(exit_code(&progress, true), EXIT_REFUSED);
    progress.update = &failed;
    CHECK_NUMBER(exit_code(&progress, true), EXIT_SYSTEM);
    progress.update = &rejected;
    CHECK_NUMBER(exit_code(&progress, true), EXIT_REFUSED);
    progress.is_current = false;
    CHECK_NUMBER(exit_code(&progress, true), RUNNING);
}

TEST(once_waits_for_a_large_publish_unless_it_began_without_a_state)
{
    struct sync_progress progress = applied;
    progress.is_behind_marker = true;
    CHECK_NUMBER(exit_code(&progress, true), RUNNING);
    progress.began_empty = true;
    CHECK_NUMBER(exit_code(&progress, false), RUNNING);
    CHECK_NUMBER(exit_code(&progress, true), EXIT_OK);
    progress.is_overdue = true;
    CHECK_NUMBER(exit_code(&progress, true), EXIT_REFUSED);
}

TEST(a_state_is_linked_only_after_its_update_has_succeeded)
{
    struct sync_progress progress = applied;
    CHECK_NUMBER(sync_progress_linked_id(&progress, 7, 9), 9);
    progress.update = &wanted;
    CHECK_NUMBER(sync_progress_linked_id(&progress, 7, 9), 7);
    progress.update = &rejected;
    CHECK_NUMBER(sync_progress_linked_id(&progress, 7, 9), 7);
    progress.has_base = false;
    CHECK_NUMBER(sync_progress_linked_id(&progress, 7, 9), 0);
}

TEST(behind_a_marker_only_a_missing_directory_is_built)
{
    struct sync_progress progress = applied;
    CHECK(sync_progress_wants_update(&progress, true, true));
    progress.is_behind_marker = true;
    CHECK(!sync_progress_wants_update(&progress, true, true));
    CHECK(sync_progress_wants_update(&progress, false, false));
    progress.update = &failed;
    CHECK(!sync_progress_wants_update(&progress, false, false));
}

TEST_MAIN()
