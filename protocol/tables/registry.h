/* registry.h - PURE: the list of all replicated tables.
 *
 * The storage process, the api process and the client library derive their handling of a table from
 * its line here and from its struct table_def (table.h). */
#ifndef PROTOCOL_TABLES_REGISTRY_H
#define PROTOCOL_TABLES_REGISTRY_H

#include "protocol/tables/checkpoints.h"
#include "protocol/tables/clients.h"
#include "protocol/tables/consumer_reports.h"
#include "protocol/tables/erasure.h"
#include "protocol/tables/holders.h"
#include "protocol/tables/revocations.h"
#include "protocol/tables/rules.h"
#include "protocol/tables/settings.h"
#include "protocol/tables/validators.h"
#include "protocol/tables/writers.h"

/* Each line gives a table's name in upper and lower case, and the flag that selects the table in
 * the message `put`. The lower-case name is also used for the table's struct, for its definition
 * (name_table) and for its fields in the messages `watching` and `feed`. The macro at the start of
 * the line says where the table is kept:
 *
 *   MARK     In struct apply_mark, which is copied with every commit. The format of that struct
 *            is fixed, so no table can be added here.
 *   FEED     In its own row of state.db. The api receives a copy after every change.
 *   STORAGE  In its own row of state.db. It changes often, so the api asks for it when needed. */
/* clang-format off */
#define ROW_TABLES(MARK, FEED, STORAGE)           \
    MARK(HOLDERS, holders, holder)                \
    MARK(RULES, rules, rule)                      \
    MARK(CLIENTS, clients, client)                \
    FEED(CHECKPOINTS, checkpoints, checkpoint)    \
    STORAGE(CONSUMERS, consumers, consumer)       \
    FEED(VALIDATORS, validators, validator)       \
    FEED(REVOCATIONS, revocations, revoke)
/* clang-format on */

/* Tables that are stored like FEED tables. They have no flag in `put`, because only nodes write
 * them. */
#define NODE_TABLES(X) X(WRITERS, writers, none)

/* Subsets of the tables. `settings` and `erasure` are single values without rows; like MARK tables,
 * they are kept in struct apply_mark. */
#define TABLE_SKIP(NAME, name, flag)
#define SINGLE_VALUES(X) X(SETTINGS, settings, settings) X(ERASURE, erasure, erase)
#define ALL_TABLES(X)    SINGLE_VALUES(X) ROW_TABLES(X, X, X)
#define MARK_TABLES(X)   ROW_TABLES(X, TABLE_SKIP, TABLE_SKIP)
#define LARGE_TABLES(X)  ROW_TABLES(TABLE_SKIP, X, X) NODE_TABLES(X)
#define FEED_TABLES(X)   ROW_TABLES(TABLE_SKIP, X, TABLE_SKIP) NODE_TABLES(X)

/* Declares the table as a member of a struct. */
#define TABLE_MEMBER(NAME, name, flag) struct name name;

/* The definition of a table, and the table's offset in an enclosing struct. */
struct table_member {
    const struct table_def *def;
    size_t offset;
};

/* Returns the table that entries of this kind change, or NULL. */
const struct table_def *table_of_kind(enum entry_kind kind);

/* Returns the table that this put modifies, or NULL for an ordinary put of changes. */
const struct table_def *table_of_put(const struct message_put *put);

/* The number of tables whose flag is set. A valid put has at most one. */
uint32_t table_count_put_flags(const struct message_put *put);

/* True if the put has the flag of a table that only operators may write. */
bool table_put_needs_operator(const struct message_put *put);

/* Marks the body of the put as a request for this table. */
void table_set_put_flag(const struct table_def *def, struct message_put *put);

/* Returns true if entries of this kind are requested by a client, or by the api on its behalf. The
 * outcome of such an entry is recorded under its txid. */
static inline bool entry_is_request(enum entry_kind kind)
{
    return entry_is_write(kind) || kind == ENTRY_ABORT || kind == ENTRY_REJECTION ||
           table_of_kind(kind) != NULL;
}

#endif
