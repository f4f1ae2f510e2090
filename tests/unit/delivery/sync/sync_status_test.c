/* sync_status_test.c - what `sync` reports for what it observes. */
#include "delivery/sync/sync_status.h"

#include "client/changeagent.h"
#include "tests/kit/test.h"

#include <string.h>

static const struct health passed = {.state = HEALTH_PASSED};
static const struct edits unedited;
static const struct retry idle, wanted = {.state = RETRY_WANTED};
static const struct retry failed = {.state = RETRY_DEFERRED, .failure = {"exit code 1"}};

static struct sync_observation quiet(void)
{
    return (struct sync_observation){.progress = {.open = &idle,
                                                  .update = &idle,
                                                  .reload = &idle,
                                                  .has_copy = true,
                                                  .is_synced = true},
                                     .health = &passed,
                                     .edits = &unedited,
                                     .release_id = "r1"};
}

static bool has_status(const struct sync_observation *seen, enum sync_answer answer, uint64_t flags,
                       const char *detail)
{
    const struct sync_status status = sync_status_of(seen);
    return status.answer == answer && status.flags == flags && strcmp(status.detail, detail) == 0;
}

TEST(a_state_is_acknowledged_only_after_its_health_run)
{
    struct sync_observation seen = quiet();
    CHECK(has_status(&seen, SYNC_ACKNOWLEDGE, 0, ""));
    seen.is_verifying = true;
    CHECK(has_status(&seen, SYNC_NO_ANSWER, 0, ""));
    seen.release = SYNC_RELEASE_PROMOTED;
    CHECK(has_status(&seen, SYNC_NO_ANSWER, 0, ""));
    seen.release = SYNC_RELEASE_OPEN;
    CHECK(has_status(&seen, SYNC_ACKNOWLEDGE, CA_REPORT_TRYING, "release r1"));
    seen.release = SYNC_RELEASE_REVERTED;
    CHECK(has_status(&seen, SYNC_NO_ANSWER, CA_REPORT_REVERTING, "reverting a release"));
}

TEST(a_version_is_acknowledged_only_after_its_reload_has_succeeded)
{
    struct sync_observation seen = quiet();
    seen.linked_id = 7;
    seen.progress.owes_reload = true;
    CHECK_NUMBER(sync_status_of(&seen).answer, SYNC_NO_ANSWER);
    seen.progress.reload = &failed;
    CHECK_NUMBER(sync_status_of(&seen).answer, SYNC_FAIL);
    seen.progress.update = &wanted;
    CHECK_NUMBER(sync_status_of(&seen).answer, SYNC_NO_ANSWER);
}

TEST(an_earlier_state_is_acknowledged_while_the_last_one_is_pending)
{
    struct sync_observation seen = quiet();
    seen.progress.is_held = true;
    CHECK(has_status(&seen, SYNC_NO_ANSWER, 0, ""));
    seen.linked_id = 7;
    CHECK(has_status(&seen, SYNC_ACKNOWLEDGE_EARLIER, 0, ""));
    seen.is_verifying = true;
    CHECK(has_status(&seen, SYNC_NO_ANSWER, 0, ""));
    seen.is_verifying = false;
    seen.progress.update = &failed;
    CHECK(has_status(&seen, SYNC_NO_ANSWER, 0, ""));
}

TEST(conditions_are_not_failures_and_the_worst_one_is_described)
{
    struct sync_observation seen = quiet();
    seen.is_once = true;
    seen.edits = &(struct edits){.count = 2, .first = "app.conf"};
    uint64_t flags = CA_REPORT_ONCE | CA_REPORT_EDITED;
    CHECK(has_status(&seen, SYNC_ACKNOWLEDGE, flags, "app.conf and 1 more"));
    seen.health = &(struct health){HEALTH_FAILED, "health: 503"};
    CHECK(has_status(&seen, SYNC_ACKNOWLEDGE, flags | CA_REPORT_UNHEALTHY, "health: 503"));
    seen.health = &(struct health){HEALTH_REGRESSED, "health: 500"};
    CHECK(has_status(&seen, SYNC_ACKNOWLEDGE, flags | CA_REPORT_UNHEALTHY | CA_REPORT_REGRESSED,
                     "health: 500"));
}

TEST(a_failure_does_not_wait_for_the_health_run_but_for_its_state)
{
    struct sync_observation seen = quiet();
    seen.is_verifying = true;
    seen.certificate = "certificate";
    CHECK(sync_status_of(&seen).answer == SYNC_FAIL);
    CHECK(sync_status_of(&seen).failure == seen.certificate);
    seen.progress.update = &failed;
    CHECK(sync_status_of(&seen).failure == failed.failure.text);
    seen.progress.is_held = true;
    CHECK(sync_status_of(&seen).answer == SYNC_NO_ANSWER);
}

TEST(a_part_of_a_large_publish_is_never_acknowledged)
{
    struct sync_observation seen = quiet();
    seen.progress.is_behind_marker = true;
    CHECK(sync_status_of(&seen).answer == SYNC_NO_ANSWER);
    seen.overdue = "incomplete";
    CHECK(sync_status_of(&seen).answer == SYNC_FAIL);
}

TEST_MAIN()
