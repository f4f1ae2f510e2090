#include "delivery/sync/audit.h"

#include "client/program/print_text.h"
#include "common/clock.h"
#include "common/text.h"

#include <fcntl.h>
#include <unistd.h>

/* ---- the stored health ----------------------------------------------------------------------- */

static int open_health(const struct audit *audit, int flags)
{
    char path[PATH_MAX];
    path_join(path, sizeof path, audit->directory->state->path, "health");
    return open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

static void name_live_version(const struct audit *audit, char name[AUDIT_VERSION_SIZE])
{
    const char *slash = strrchr(audit->directory->live.path, '/');
    memset(name, 0, AUDIT_VERSION_SIZE);
    span_to_string(name, AUDIT_VERSION_SIZE, SPAN_TEXT(slash != NULL ? slash + 1 : ""));
}

/* Loads the stored health. HEALTH_PASSED for a version that is no longer live becomes
 * HEALTH_CHANGED, because another process may have switched versions without running the health
 * command. */
static void load_health(struct audit *audit)
{
    struct stored_health *stored = &audit->stored;
    char live[AUDIT_VERSION_SIZE];
    int fd = open_health(audit, O_RDONLY);
    if (fd < 0)
        return;
    ssize_t size = read(fd, stored, sizeof *stored);
    close(fd);
    if (size < (ssize_t)sizeof stored->health || stored->health.state > HEALTH_REGRESSED)
        *stored = (struct stored_health){0};
    stored->health.reason[sizeof stored->health.reason - 1] = '\0';
    name_live_version(audit, live);
    if (size == sizeof *stored && stored->health.state == HEALTH_PASSED &&
        memcmp(stored->version, live, sizeof live) != 0)
        stored->health.state = HEALTH_CHANGED;
}

/* The file is overwritten in place, which also works on a full disk. To avoid the delay of
 * fdatasync, the file is synced only when it records a failure. */
static void store_health(struct audit *audit)
{
    const struct health *health = &audit->rules.health;
    struct stored_health *stored = &audit->stored;
    if (health->state == stored->health.state && strcmp(health->reason, stored->health.reason) == 0)
        return;
    stored->health = *health;
    name_live_version(audit, stored->version);
    bool was_active = keepalive_set(audit->directory->keepalive, true);
    int fd = open_health(audit, O_WRONLY | O_CREAT);
    if (fd < 0 || write(fd, stored, sizeof *stored) != sizeof *stored ||
        (health->state >= HEALTH_FAILED && fdatasync(fd) != 0))
        print_stderr("sync: warning: cannot store the result of the health command in %s",
                     audit->directory->state->path);
    if (fd >= 0)
        close(fd);
    keepalive_set(audit->directory->keepalive, was_active);
}

/* ---- steps ----------------------------------------------------------------------------------- */

static struct audit_facts facts_of(const struct audit *audit, bool is_loaded, bool is_in_trial)
{
    const struct directory *directory = audit->directory;
    return (struct audit_facts){.now_ms = clock_now_ms(),
                                .version = directory_version(directory),
                                .is_loaded = is_loaded,
                                .is_in_trial = is_in_trial,
                                .edits = directory->edits};
}

static void run_health(struct audit *audit, struct hook_poll poll)
{
    struct audit_rules *rules = &audit->rules;
    struct failure failure;
    bool was_failing = rules->health.state >= HEALTH_FAILED, was_verifying = rules->is_verifying;
    enum err err = directory_check_health(audit->directory, poll, &failure);
    if (err == ERR_ABORTED) {
        audit_rules_cancel_health(rules, clock_now_ms());
        return;
    }
    audit_rules_finish_health(rules, err != ERR_NONE ? failure.text : NULL, clock_now_ms());
    bool is_failing = rules->health.state >= HEALTH_FAILED;
    if (is_failing && (!was_failing || was_verifying != rules->is_verifying))
        print_stderr("sync: the service is unhealthy: %s", failure.text);
    else if (was_failing && !is_failing)
        print_stderr("sync: the service is healthy again");
}

static void compare_files(struct audit *audit)
{
    struct directory *directory = audit->directory;
    bool was_edited = directory->edits.count > 0;
    uint64_t begin_us = clock_thread_us();
    directory_find_edits(directory);
    audit_rules_finish_files(&audit->rules, clock_thread_us() - begin_us, clock_now_ms());
    if (directory->edits.count > 0 && !was_edited)
        print_stderr("sync: warning: %s was edited, and the next version will undo that: %s%s",
                     directory->state->target, directory->edits.first,
                     directory->edits.count > 1 ? " and others" : "");
}

/* ---- the public functions -------------------------------------------------------------------- */

void audit_open(struct audit *audit, struct directory *directory, uint64_t health_interval_ms,
                uint64_t interval_ms)
{
    const struct audit_options options = {.has_health = directory->health.command != NULL,
                                          .health_interval_ms = health_interval_ms,
                                          .interval_ms = interval_ms};
    *audit = (struct audit){.directory = directory};
    if (options.has_health)
        load_health(audit);
    const struct audit_facts facts = facts_of(audit, !directory_needs_reload(directory), false);
    audit_rules_open(&audit->rules, &options, &audit->stored.health, &facts);
}

void audit_see(struct audit *audit, bool is_loaded, bool is_in_trial)
{
    if (audit->directory == NULL)
        return;
    const struct audit_facts facts = facts_of(audit, is_loaded, is_in_trial);
    audit_rules_see(&audit->rules, &facts);
    store_health(audit);
}

uint64_t audit_due_ms(const struct audit *audit)
{
    return audit->directory != NULL ? audit_rules_due_ms(&audit->rules) : UINT64_MAX;
}

void audit_advance(struct audit *audit, struct hook_poll poll)
{
    enum audit_step step = audit_rules_next(&audit->rules);
    if (step == AUDIT_HEALTH)
        run_health(audit, poll);
    if (step == AUDIT_FILES)
        compare_files(audit);
}
