#include "cmd/changeagent/admin/erase_history.h"

#include "client/private.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/confirm.h"
#include "cmd/changeagent/print.h"
#include "common/clock.h"
#include "delivery/rollout/consumer_list.h"
#include "doctor/doctor_rules.h"
#include "protocol/tables/erasure.h"

#include <inttypes.h>
#include <unistd.h>

enum { READERS_WAIT_MS = 5000, DEFAULT_WAIT_MS = 120000, NOTICE_MS = 20000, POLL_MS = 250 };

static const char losses[] =
    "This permanently removes every change up to now from all members, and keeps only the current\n"
    "value of each key. Changes without a key are lost. history, diff and rollback cannot reach\n"
    "back beyond this point, and a follower that is behind needs a new checkpoint.\n";

static const char remains[] =
    "These are not erased (see secrets.md in the manual):\n"
    "  - the current values, the files of an open release, and the names, tags and data of "
    "deletions\n"
    "  - earlier backups, dumps and archives\n"
    "  - checkpoint files; new followers need a new checkpoint, so stop the checkpointers, run\n"
    "    `changeagent checkpoint remove --tag SCOPE`, delete their files, and start them again\n"
    "  - copies on machines, in mirrors, and in other consumers\n"
    "  - the disks of removed members, and blocks that the file systems have freed\n"
    "Take a new backup after the erasure, because the keys can no longer be rebuilt from the "
    "log.\n";

static void pause_briefly(struct ca *ca)
{
    for (uint64_t end_ms = clock_now_ms() + POLL_MS; clock_now_ms() < end_ms;)
        ca_poll(ca, POLL_MS);
}

/* ---- who still needs the history ------------------------------------------------------------- */

struct readers {
    uint64_t head;
    struct ca_holders holders;
    struct consumer_list consumers;
};

static void readers_close(struct readers *readers)
{
    consumer_list_close(&readers->consumers);
}

static bool is_holder_behind(const struct readers *readers, const struct ca_holder *holder)
{
    return holder->from <= readers->head && holder->until > readers->consumers.all.now;
}

static bool is_consumer_behind(const struct readers *readers, const struct ca_consumer_info *info)
{
    return info->position < readers->head && info->state != CA_CONSUMER_HAS;
}

static bool is_any_behind(const struct readers *readers)
{
    bool is_behind = false;
    for (uint32_t i = 0; i < readers->holders.count; i++)
        is_behind |= is_holder_behind(readers, &readers->holders.at[i]);
    for (uint32_t i = 0; i < readers->consumers.all.count; i++)
        is_behind |= is_consumer_behind(readers, &readers->consumers.all.at[i]);
    return is_behind;
}

static bool wait_for_readers(struct ca *ca, struct readers *readers)
{
    struct ca_head head;
    if (ca_head(ca, &head) != CA_OK)
        return false;
    readers->head = head.id;
    for (uint64_t end_ms = clock_now_ms() + READERS_WAIT_MS;; pause_briefly(ca)) {
        consumer_list_close(&readers->consumers);
        if (ca_holders(ca, &readers->holders) != CA_OK ||
            consumer_list_read(&readers->consumers, ca, NULL, head.id) != CA_OK)
            return false;
        if (!is_any_behind(readers) || clock_now_ms() >= end_ms)
            return true;
    }
}

/* Prints the registered holders, consumers and retention rules that keep the log from being
 * trimmed, and returns how many it printed. Checkpoints are not counted, because they always hold
 * back trimming. */
static uint32_t print_holds(const struct readers *readers, const struct ca_rules *rules)
{
    const struct ca_consumer_page *all = &readers->consumers.all;
    uint32_t count = 0;
    for (uint32_t i = 0; i < readers->holders.count; i++) {
        const struct ca_holder *holder = &readers->holders.at[i];
        if (!is_holder_behind(readers, holder))
            continue;
        print_stderr("the holder %s needs the changes from %" PRIu64, holder->name, holder->from);
        count++;
    }
    for (uint32_t i = 0; i < all->count; i++) {
        const struct ca_consumer_info *info = &all->at[i];
        if (!is_consumer_behind(readers, info) || info->hold_s == 0 ||
            info->acked + info->hold_s * TABLE_NS_PER_S <= all->now)
            continue;
        print_stderr("the consumer %s needs the changes from %" PRIu64, info->name,
                     info->position + 1);
        count++;
    }
    for (uint32_t i = 0; i < rules->count; i++) {
        if (rules->at[i].keep_s == 0)
            continue;
        print_stderr("the rule for the tag %s keeps changes for %" PRIu64 " s", rules->at[i].tag,
                     rules->at[i].keep_s);
        count++;
    }
    return count;
}

static int check_holds(struct ca *ca, const struct args *args)
{
    SCOPED(readers) readers = {0};
    struct ca_rules rules;
    if (!wait_for_readers(ca, &readers) || ca_rules(ca, &rules) != CA_OK)
        return args_fail(ca_last_error(ca));
    if (print_holds(&readers, &rules) == 0 || args->erase.is_forced)
        return EXIT_OK;
    print_stderr("nothing was erased; wait for these or remove them, or give --force to override "
                 "them");
    return EXIT_CONFLICT;
}

/* ---- the members ----------------------------------------------------------------------------- */

static bool is_unfinished(const struct ca_member *member, uint64_t ts)
{
    return strcmp(member->role, "none") != 0 && member->erased_ts < ts;
}

static bool have_all_finished(const struct ca_members *members, uint64_t ts)
{
    for (uint32_t i = 0; i < members->count; i++)
        if (is_unfinished(&members->at[i], ts))
            return false;
    return members->count > 0;
}

static void print_unfinished(const struct ca_members *members, uint64_t ts)
{
    for (uint32_t i = 0; i < members->count; i++) {
        const struct ca_member *member = &members->at[i];
        if (is_unfinished(member, ts))
            print_stderr("%s has not finished%s", *member->name ? member->name : member->node,
                         member->silent_ms > DOCTOR_SILENT_MS ? ", and is down" : "");
    }
}

/* Waits up to `wait_ms` for all members to finish the erasure with the timestamp `ts`, and returns
 * true if they do. Reading the member list may fail while the leader changes, so `members` keeps
 * the last list that was read successfully. */
static bool wait_for_members(struct ca *ca, uint64_t ts, uint64_t wait_ms,
                             struct ca_members *members)
{
    uint64_t notice_ms = clock_now_ms() + NOTICE_MS;
    for (uint64_t begin_ms = clock_now_ms();; pause_briefly(ca)) {
        struct ca_members found;
        if (ca_members(ca, NULL, 0, 0, 0, &found) == CA_OK)
            *members = found;
        if (have_all_finished(members, ts))
            return true;
        if (clock_now_ms() - begin_ms >= wait_ms)
            return false;
        if (clock_now_ms() >= notice_ms) {
            print_unfinished(members, ts);
            notice_ms = clock_now_ms() + NOTICE_MS;
        }
    }
}

static int erase(struct ca *ca, const struct args *args)
{
    uint64_t wait_ms = args->erase.wait_ms > 0 ? args->erase.wait_ms : DEFAULT_WAIT_MS;
    struct ca_members members = {0};
    struct ca_result result;
    if (erasure_request(ca, &result) != CA_OK)
        return args_fail(ca_last_error(ca));
    print_stderr("the erasure has begun, and cannot be canceled; waiting for the members");
    bool is_done = wait_for_members(ca, result.ts, wait_ms, &members);
    if (args->output != OUTPUT_TABLE)
        print_members(&members, args->output);
    fprintf(args->output == OUTPUT_TABLE ? stdout : stderr, "%s%s",
            is_done ? "Every member has erased the history.\n" : "", remains);
    if (is_done)
        return EXIT_OK;
    (void)fflush(stdout);
    print_unfinished(&members, result.ts);
    print_stderr("the erasure is incomplete, and continues without this command; a member that is "
                 "down finishes when it returns, and `changeagent doctor` names those that remain");
    return EXIT_REFUSED;
}

int erase_history(struct ca *ca, const struct args *args)
{
    struct ca_settings settings;
    if (ca_settings(ca, &settings) != CA_OK)
        return args_fail(ca_last_error(ca));
    if (doctor_setting(&settings, "cluster.feature_level") < erasure_table.feature_level) {
        print_stderr("refused: E_UNSUPPORTED: %s", erasure_table.unsupported);
        return EXIT_REFUSED;
    }
    if (!args->confirm.assume_yes)
        fputs(losses, stderr);
    if (!args->confirm.assume_yes && !isatty(STDIN_FILENO))
        return args_usage(args, "cannot ask for confirmation, because stdin is not a terminal; "
                                "give --yes");
    if (!confirm(args, &args->confirm, "Erase the history?"))
        return EXIT_REFUSED;
    int code = check_holds(ca, args);
    return code == EXIT_OK ? erase(ca, args) : code;
}
