/* doctor_rules.c - what each node says of itself, and how far the nodes agree. */
#include "cmd/changeagent/admin/doctor_rules.h"

#include "cmd/changeagent/status_counter.h"
#include "common/bytes.h"

#include <stdio.h>
#include <string.h>

enum {
    STUCK_MS = 2000,  /* a process that its neighbour has not heard for so long */
    CLOCK_MS = 10000, /* what the cluster tolerates */
};

#define NODE "%.60s (%.80s)"

static void add(struct doctor_findings *findings, enum doctor_level level,
                const struct doctor_node *node, const char *remedy, const char *text)
{
    char subject[160];
    if (node->code == CA_OK && node->status.name[0] != '\0')
        snprintf(subject, sizeof subject, NODE, node->status.name, node->endpoint);
    else
        snprintf(subject, sizeof subject, "%s", node->endpoint);
    doctor_findings_add(findings, level, subject, remedy, "%s", text);
}

static bool begins(const char *text, const char *beginning)
{
    return strncmp(text, beginning, strlen(beginning)) == 0;
}

/* ---- one endpoint ---------------------------------------------------------------------------- */

static void judge_silent_node(const struct doctor_node *node, struct doctor_findings *findings)
{
    static const struct {
        const char *part, *remedy;
    } causes[] = {
        {"unknown host", "correct --endpoints, or the name server"},
        {"Connection refused", "start the node, or correct --endpoints"},
        {"", "see whether the node hangs, whether a firewall is in between, and whether this is "
             "its port for clients"},
    };
    size_t i = 0;
    if (strcmp(node->error.name, "E_DENIED") == 0) {
        add(findings, DOCTOR_BAD, node,
            "list the key with `changeagent client set`, and check --server-key",
            node->error.detail);
        return;
    }
    while (strstr(node->error.detail, causes[i].part) == NULL)
        i++;
    add(findings, DOCTOR_BAD, node, causes[i].remedy, node->error.detail);
}

static bool is_leader_known(const struct doctor_facts *facts)
{
    uint32_t at = doctor_reference(facts->nodes, facts->count);
    return at < facts->count && facts->nodes[at].status.leader[0] != '\0';
}

/* What a node says it waits for, by the beginning of its sentence. */
static void judge_wait(const struct doctor_facts *facts, const struct doctor_node *node,
                       struct doctor_findings *findings)
{
    static const struct {
        const char *begin, *remedy;
        enum doctor_level level;
    } waits[] = {
        {"room on the disk",
         "make room, or set retention.max_bytes with `changeagent cluster config set`", DOCTOR_BAD},
        {"to be admitted", "restart it with --join, or add it with `changeagent member add`",
         DOCTOR_BAD},
        {"a leader",
         "start the other nodes; peer_disconnected in their logs says who is not reached",
         DOCTOR_BAD},
        {"storage to say", "wait while it starts; else its disk hangs: see its log", DOCTOR_BAD},
        {"its clock to be set", "set the clock of this machine, and keep it right with NTP",
         DOCTOR_BAD},
        {"the leader's snapshot", "wait; `changeagent node catchup` shows the progress",
         DOCTOR_WARN},
        {"a snapshot of the leader", "wait; if no node has the state, restore a backup",
         DOCTOR_BAD},
        {"", "see its log", DOCTOR_WARN},
    };
    const char *reason = node->status.waits_for;
    char text[600];
    size_t i = 0;
    if (*reason == '\0' || begins(reason, "its clock to reach")) /* see judge_clock */
        return;
    snprintf(text, sizeof text, "waits for %s", reason);
    if (strcmp(node->status.role, "founding") == 0) {
        add(findings, DOCTOR_BAD, node,
            "start the other founders, with the same list of members; or join a cluster with "
            "--join",
            text);
        return;
    }
    if (begins(reason, "a leader") && is_leader_known(facts)) {
        add(findings, DOCTOR_BAD, node,
            "ask again if it has just started; else see peer_disconnected in its log, and whether "
            "a firewall is in between",
            "does not hear the leader that others have");
        return;
    }
    while (!begins(reason, waits[i].begin))
        i++;
    add(findings, waits[i].level, node, waits[i].remedy, text);
}

static bool is_behind_log_time(const struct doctor_node *node)
{
    return status_counter(&node->status, "consensus", "log_ahead_ms") > CLOCK_MS;
}

/* Where the time of the log is ahead of all clocks, these were wrong once, and it passes. */
static void judge_clock(const struct doctor_facts *facts, const struct doctor_node *node,
                        struct doctor_findings *findings)
{
    bool all = true;
    if (!is_behind_log_time(node))
        return;
    for (uint32_t i = 0; i < facts->count; i++)
        if (facts->nodes[i].code == CA_OK && facts->nodes[i].status.leader[0] != '\0')
            all = all && is_behind_log_time(&facts->nodes[i]);
    if (all)
        add(findings, DOCTOR_WARN, node, "see whether the clocks are right; then it passes",
            "the time of the log is more than 10 s ahead of its clock, as it is after clocks "
            "were ahead");
    else
        add(findings, DOCTOR_BAD, node, "set the clock of this machine, and keep it right with NTP",
            "its clock is more than 10 s behind those of the others");
}

static void judge_counters(const struct doctor_node *node, struct doctor_findings *findings)
{
    const struct ca_status *status = &node->status;
    uint64_t damage = status_counter(status, "storage", "scrub_damage");
    uint64_t mended = status_counter(status, "storage", "segments_mended");
    uint64_t commit = status_counter(status, "consensus", "leader_commit");
    bool is_late = !status->ready && status->leader[0] != '\0' && !status->drained;
    char text[200];
    if (damage > 0) {
        snprintf(text, sizeof text, "found damage on its disk %llu times, and repaired %llu files",
                 (unsigned long long)damage, (unsigned long long)mended);
        add(findings, damage > mended ? DOCTOR_BAD : DOCTOR_WARN, node,
            "check the disk; the log has segment_damaged with the file", text);
    }
    if (is_late && commit > status->applied_index) { /* for seconds, or it would be ready */
        snprintf(text, sizeof text, "is %llu entries behind the leader: it shows old data",
                 (unsigned long long)(commit - status->applied_index));
        add(findings, DOCTOR_BAD, node, "wait; if it grows, the disk or network is too slow", text);
    }
    if (status_counter(status, "api", "storage_age_ms") > STUCK_MS)
        add(findings, DOCTOR_BAD, node, "see its log; the disk may hang",
            "its storage process is silent");
}

static void judge_node(const struct doctor_facts *facts, const struct doctor_node *node,
                       struct doctor_findings *findings)
{
    uint32_t before = findings->count;
    if (node->code != CA_OK) {
        judge_silent_node(node, findings);
        return;
    }
    if (strcmp(node->status.role, "removed") == 0) {
        add(findings, DOCTOR_BAD, node, "stop it, or clear its directory and start it with --join",
            "was removed from the cluster");
        return;
    }
    judge_wait(facts, node, findings);
    judge_clock(facts, node, findings);
    judge_counters(node, findings);
    if (node->is_older)
        add(findings, DOCTOR_WARN, node, "upgrade it: until then, all go without what is new",
            "runs an older version of changeagent");
    if (node->status.drained)
        add(findings, DOCTOR_WARN, node, "`changeagent node undrain` ends that",
            "is drained: it leads only if nobody else can");
    else if (!node->status.ready && findings->count == before)
        add(findings, DOCTOR_WARN, node, "see its log", "is not ready for work");
    if (findings->count == before)
        add(findings, DOCTOR_OK, node, "", node->status.role);
}

/* ---- endpoints together ---------------------------------------------------------------------- */

uint32_t doctor_reference(const struct doctor_node *nodes, uint32_t count)
{
    uint32_t first = count;
    for (uint32_t i = 0; i < count; i++) {
        if (nodes[i].code != CA_OK)
            continue;
        if (nodes[i].status.leader[0] != '\0')
            return i;
        if (first == count)
            first = i;
    }
    return first;
}

static void judge_pair(const struct doctor_node *other, const struct doctor_node *node,
                       struct doctor_findings *findings)
{
    const struct ca_status *a = &other->status, *b = &node->status;
    char text[300];
    if (strcmp(a->node, b->node) == 0) {
        snprintf(text, sizeof text, "is the same node as %.120s", other->endpoint);
        add(findings, DOCTOR_WARN, node, "name another node in --endpoints", text);
    } else if (b->cluster[0] == '\0') { /* it waits for one, and says so */
        return;
    } else if (strcmp(a->cluster, b->cluster) != 0) {
        snprintf(text, sizeof text, "belongs to another cluster than %.120s", other->endpoint);
        add(findings, DOCTOR_BAD, node, "correct --endpoints", text);
    } else if (strcmp(a->history, b->history) != 0) {
        snprintf(text, sizeof text, "has another history than %.120s", other->endpoint);
        add(findings, DOCTOR_BAD, node,
            "stop the one from before the restore, clear its directory, start it with --join",
            text);
    } else if (other->hash[0] != '\0' && node->hash[0] != '\0' &&
               strcmp(other->hash, node->hash) != 0) {
        snprintf(text, sizeof text, "has other data than %.120s", other->endpoint);
        add(findings, DOCTOR_BAD, node,
            "keep its directory for an analysis, and start it with an empty one and --join", text);
    }
}

static void judge_together(const struct doctor_facts *facts, struct doctor_findings *findings)
{
    uint32_t reference = doctor_reference(facts->nodes, facts->count);
    if (reference == facts->count)
        return;
    for (uint32_t i = 0; i < facts->count; i++)
        if (i != reference && facts->nodes[i].code == CA_OK)
            judge_pair(&facts->nodes[reference], &facts->nodes[i], findings);
    if (facts->nodes[reference].status.leader[0] == '\0')
        doctor_findings_add(findings, DOCTOR_BAD, "cluster",
                            "start the other nodes; a majority of the voters must be up",
                            "no node knows a leader, so nothing can be written");
}

void doctor_judge(const struct doctor_facts *facts, struct doctor_findings *findings)
{
    for (uint32_t i = 0; i < facts->count; i++)
        judge_node(facts, &facts->nodes[i], findings);
    judge_together(facts, findings);
    doctor_judge_cluster(facts, findings);
}
