/* doctor_rules.h - judges what is known of a cluster: what is wrong, and what to do about it.
 *
 * Pure: the facts are collected in doctor_facts.h. */
#ifndef DOCTOR_DOCTOR_RULES_H
#define DOCTOR_DOCTOR_RULES_H

#include "client/operate.h"
#include "doctor/doctor_machines.h"
#include "doctor/doctor_publishers.h"
#include "doctor/doctor_sessions.h"

#include <stdint.h>

enum { DOCTOR_SILENT_MS = 5000 }; /* a member that the leader has not heard for so long is down */

/* One endpoint. */
struct doctor_node {
    const char *endpoint;
    enum ca_code
        code; /* of its status; without CA_OK, there is only the error, and perhaps the name */
    struct ca_error error;
    struct ca_status status;
    char hash[68]; /* of the change that all have in common, in hex; empty: not known */
    bool is_older; /* it does not know requests of this release */
};

/* What a member can tell; NULL where nobody did. */
struct doctor_facts {
    const struct doctor_node *nodes;
    uint32_t count;
    uint64_t common_id; /* that `hash` is of */
    const struct ca_members *members;
    const struct ca_holders *holders;
    const struct ca_consumer_page *consumers;
    const struct machine_list *machines; /* without versions */
    const struct ca_settings *settings;
    const struct ca_validators *validators;
    const struct ca_checkpoints *checkpoints;
    const struct unfinished_list *unfinished;
    const struct doctor_sessions *sessions;
    uint64_t
        silent_ms; /* a member is down if the leader has not heard from it for this long; 0: 5 s */
    bool
        finds_endpoints; /* the caller asks members itself, so none is missing from its endpoints */
};

/* Returns the value of a setting, or 0. `settings` may be NULL. */
uint64_t doctor_setting(const struct ca_settings *settings, const char *name);

/* Returns true for a replica that has no leader. */
bool doctor_is_cut_off(const struct doctor_node *node);

/* Returns true for a node that waits for storage to apply committed entries. Every node does so
 * briefly after it starts. */
bool doctor_is_applying(const struct doctor_node *node);

/* Index of the node that speaks for the cluster, and that the others are compared with: the first
 * one that knows a leader, else the first voter with data, else the first one that replies; `count`
 * if none does. */
uint32_t doctor_reference(const struct doctor_node *nodes, uint32_t count);

void doctor_judge(const struct doctor_facts *facts, struct doctor_findings *findings);

enum { DOCTOR_VERDICT_MAX = 832 };

/* Summarizes the findings in one line, which quotes the most important one. */
void doctor_verdict(const struct doctor_findings *findings, char text[DOCTOR_VERDICT_MAX]);

#endif
