#include "storage/offline/force_new_cluster.h"

#include "common/log.h"
#include "common/service.h"
#include "common/text.h"
#include "protocol/log/cursor.h"
#include "storage/offline/leader_search.h"
#include "storage/offline/new_history.h"
#include "storage/offline/retired_members.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

enum { PATH_BYTES_MAX = 4096, NOT_CONFIRMED = 1 };

static int print_error(const char *data_dir, enum err err)
{
    const char *what = err == ERR_NOT_FOUND ? "it is not the data directory of a node, or there is "
                                              "no cluster in its log: create one with `changeagent "
                                              "node init`"
                       : err == ERR_CORRUPT
                           ? "the rest of its log cannot be applied: use a "
                             "backup (changeagentd --restore-only), or `changeagent "
                             "salvage`"
                       : err == ERR_LOCKED ? "a node is running on it; stop the node first"
                                           : err_sentence(err);
    fprintf(stderr, "changeagent: force-new-cluster: %s: %s: %s\n", data_dir, err_name(err), what);
    return err == ERR_NOT_FOUND ? EXIT_CONFIG : service_exit_code(err);
}

/* Takes the lock of the supervisor, which may run while its storage process does not. */
static enum err take_lock(const char *data_dir, int *fd)
{
    char path[PATH_BYTES_MAX];
    snprintf(path, sizeof path, "%s/lock", data_dir);
    *fd = open(path, O_RDWR | O_CLOEXEC);
    if (*fd < 0)
        return errno == ENOENT || errno == ENOTDIR ? ERR_NOT_FOUND : ERR_IO;
    return flock(*fd, LOCK_EX | LOCK_NB) == 0 ? ERR_NONE : ERR_LOCKED;
}

/* ---- what may be lost ------------------------------------------------------------------------ */

static void print_member(const struct member *member)
{
    char id[NODE_ID_TEXT_SIZE];
    node_id_print(member->node, id);
    printf("    %s %s, %s at %s\n", member->name[0] ? member->name : "(no name)", id,
           member_role_name(member_votes(member) ? MEMBER_VOTER : member->now), member->endpoint);
}

static void print_log(const struct new_history *new_history)
{
    const struct apply_mark *mark = &new_history->mark;
    const struct journal *journal = &new_history->journal;
    char cluster[2 * CLUSTER_ID_SIZE + 1], hash[2 * HASH_SIZE + 1];
    hex_encode(new_history->members.cluster, CLUSTER_ID_SIZE, cluster);
    hex_encode(mark->hash, HASH_SIZE, hash);
    printf("cluster %s, history %016" PRIx64 "\n", cluster, new_history->members.history);
    printf("log: entries %" PRIu64 " to %" PRIu64 ", the last one of term %" PRIu64 "\n",
           new_history->recovery.found.first_index, journal->last_index, journal->last_term);
    printf("known to be committed: up to entry %" PRIu64 ", change %" PRIu64 ", chain %s\n",
           mark->index, mark->last_id, hash);
    if (journal->last_index > mark->index)
        printf("after it: %" PRIu64
               " entries that may or may not have reached a majority; all of them "
               "are kept\n",
               journal->last_index - mark->index);
    if (new_history->recovery.found.damage != NULL && !new_history->is_member)
        printf("DAMAGED: %s. Everything after the damage is lost\n",
               new_history->recovery.found.damage);
}

static void print_loss(const struct new_history *new_history, bool retires)
{
    print_log(new_history);
    printf("members that are removed; changes that only they have are lost, even if they were "
           "acknowledged:\n");
    for (uint32_t i = 0; i < new_history->members.count; i++) {
        const struct member *member = &new_history->members.at[i];
        bool own = memcmp(member->key, new_history->keys.public_key, KEY_SIZE) == 0;
        if (member_is_active(member) && !own)
            print_member(member);
    }
    printf(retires ? "When this node reaches them, they are retired and stop accepting writes.\n"
                   : "They are NOT retired, because this directory is a copy, or is not a member. "
                     "If it is to replace\nthem, make sure that they stay down.\n");
    printf("Machines whose sync has applied a lost change switch back to the version of this "
           "node.\n");
    printf("If another data directory of this cluster is left, use the one whose last entry has "
           "the highest term,\nand among equal terms the one with the highest entry. If a majority "
           "can still be brought back, do not continue.\n");
    fflush(stdout);
}

static bool ask_to_confirm(void)
{
    char line[16] = "";
    printf("Begin a new history with this node alone? Type yes: ");
    fflush(stdout);
    bool yes = fgets(line, sizeof line, stdin) != NULL && strcmp(line, "yes\n") == 0;
    if (!yes)
        printf("\nNot confirmed: no new history was started.\n");
    return yes;
}

/* ---- the command ----------------------------------------------------------------------------- */

/* Returns true, and says so, if a member has a leader. */
static bool report_working_cluster(const struct new_history *new_history)
{
    const struct members *members = &new_history->members;
    enum leader_answer answers[MEMBERS_MAX];
    bool is_working = false;
    leader_search_run(members, &new_history->keys, answers);
    for (uint32_t i = 0; i < members->count; i++) {
        if (answers[i] != LEADER_ANSWER_NO)
            fprintf(stderr, "changeagent: force-new-cluster: the member at %s %s\n",
                    members->at[i].endpoint,
                    answers[i] == LEADER_ANSWER_YES ? "has a working leader"
                                                    : "is running, and may have a working leader");
        is_working = is_working || answers[i] == LEADER_ANSWER_YES;
    }
    if (is_working)
        fprintf(stderr, "changeagent: force-new-cluster: no new history was started, because the "
                        "cluster still works. To replace it anyway, stop those servers first\n");
    return is_working;
}

static int run(const char *data_dir, bool confirmed)
{
    SCOPED(new_history) new_history = {0};
    uint64_t history = 0;
    enum err err = new_history_open(&new_history, data_dir);
    if (err != ERR_NONE)
        return print_error(data_dir, err);
    if (new_history.is_only_voter) {
        printf("history %016" PRIx64 ": this node is its only voter already; start it\n",
               new_history.members.history);
        return EXIT_DONE;
    }
    struct former_members former;
    bool retires = retired_members_list(&new_history, &former);
    if (retires && report_working_cluster(&new_history))
        return EXIT_CONFIG;
    print_loss(&new_history, retires);
    if (!confirmed && !ask_to_confirm())
        return NOT_CONFIRMED;
    err = former_members_write(&former, data_dir);
    if (err == ERR_NONE)
        err = new_history_write(&new_history, &history);
    if (err != ERR_NONE)
        return print_error(data_dir, err);
    printf("history %016" PRIx64 " has begun after entry %" PRIu64 "; this node is its only "
           "voter.\nStart it, without the role replica. Move the data directories of the others "
           "aside, and start them\nwith --join, or with `join` in their configuration files; see "
           "docs/failover.md.\n",
           history, new_history.journal.last_index - 1);
    return EXIT_DONE;
}

int force_new_cluster_main(int argc, char **argv)
{
    int fd = -1;
    if (argc < 3 || argc > 4 || (argc == 4 && strcmp(argv[3], "yes") != 0)) {
        fprintf(stderr, "usage: changeagent node force-new-cluster --data DIR [--yes]\n");
        return EXIT_CONFIG;
    }
    log_open("storage", LOG_WARN);
    enum err err = take_lock(argv[2], &fd);
    int code = err == ERR_NONE ? run(argv[2], argc == 4) : print_error(argv[2], err);
    if (fd >= 0)
        close(fd);
    return code;
}
