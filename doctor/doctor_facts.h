/* doctor_facts.h - asks a cluster for the facts that doctor_rules.h evaluates.
 *
 * These functions only read. What a node does not answer stays unknown. */
#ifndef DOCTOR_DOCTOR_FACTS_H
#define DOCTOR_DOCTOR_FACTS_H

#include "doctor/doctor_rules.h"

/* The tables of a cluster, to which struct doctor_facts points. Zeroed is empty. */
struct doctor_tables {
    /* Set by a caller that has read them itself, so that neither they nor the machines are read.
     * Borrowed only during doctor_ask_tables. */
    const struct ca_consumer_page *known_consumers;
    struct ca_members members;
    struct ca_holders holders;
    struct machine_list machines; /* with all consumers; its `handles` may be set */
    struct ca_settings settings;
    struct ca_validators validators;
    struct ca_checkpoints checkpoints;
    struct unfinished_list unfinished;
};

/* In the next three functions, the handle has this node as its only endpoint. Ask for the status
 * first; the caller closes it. */
void doctor_ask_status(struct ca *ca, struct doctor_node *node);
void doctor_ask_hash(struct ca *ca, uint64_t id, struct doctor_node *node);
void doctor_ask_version(struct ca *ca, struct doctor_node *node);

/* Returns the newest id that all nodes with a log have, or 0. */
uint64_t doctor_common_id(const struct doctor_node *nodes, uint32_t count);

/* Fills empty tables, and makes `facts` point to those that could be read. Returns false, without
 * trying the rest, after a request has timed out. */
bool doctor_ask_tables(struct ca *ca, struct doctor_tables *tables, struct doctor_facts *facts);
void doctor_tables_close(struct doctor_tables *tables);

#endif
