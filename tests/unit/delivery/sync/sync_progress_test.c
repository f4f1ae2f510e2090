/* sync_progress_test.c - when a state counts as applied, and how --once ends. */
#include "delivery/sync/sync_progress.h"

#include "client/program/exit_code.h"
#include "common/bytes.h"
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

TEST(a_state_is_pending_until_each_step_has_succeeded_or_failed)
{
    struct sync_progress pending[5] = {applied, applied, applied, applied, applied};
    pending[0].is_synced = pending[1].has_copy = false;
    pending[2].is_held = pending[3].is_resetting = true;
    pending[4].update = &wanted;
    for (size_t i = 0; i < COUNT_OF(pending); i++)
        CHECK(sync_progress_is_pending(&pending[i]) && exit_code(&pending[i], true) == RUNNING);
    pending[1].open = &failed;
    CHECK(!sync_progress_is_pending(&pending[1]) && sync_progress_failure(&pending[1]) == &failed);
    CHECK_NUMBER(exit_code(&pending[1], true), RUNNING);
}

TEST(once_waits_for_a_large_publish_unless_it_began_without_a_state)
{
    struct sync_progress progress = applied;
    progress.is_behind_marker = true;
    CHECK_NUMBER(exit_code(&progress, true), RUNNING);
    progress.began_empty = true;
    CHECK_NUMBER(exit_code(&progress, false), RUNNING);
    CHECK_NUMBER(exit_code(&progress, true), EXIT_OK);
    progress.update = &rejected;
    CHECK_NUMBER(exit_code(&progress, false), EXIT_REFUSED);
    progress.update = &idle;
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
    struct sync_progress other[4] = {applied, applied, applied, applied};
    other[0].is_built = other[1].has_base = other[2].is_synced = other[3].has_copy = false;
    for (size_t i = 0; i < COUNT_OF(other); i++)
        CHECK_NUMBER(sync_progress_linked_id(&other[i], 7, 9), i == 0 ? 7 : 0);
}

TEST(behind_a_marker_only_a_missing_directory_is_built)
{
    struct sync_progress progress = applied;
    CHECK(sync_progress_wants_update(&progress, true, true));
    CHECK(!sync_progress_wants_update(&progress, false, true));
    progress.is_behind_marker = true;
    CHECK(!sync_progress_wants_update(&progress, true, true));
    CHECK(sync_progress_wants_update(&progress, false, false));
    progress.update = &failed;
    CHECK(!sync_progress_wants_update(&progress, false, false));
}

TEST_MAIN()
