/* checkpoint_list.h - PURE: describes checkpoints (checkpoints.h) to clients: the URL of each file,
 * and the cursor from which to read the log after loading the file. A scope is the set of changes
 * that a checkpoint covers, such as those with one tag. A store is the location where the
 * checkpoint files are kept. */
#ifndef PROTOCOL_TABLES_CHECKPOINT_LIST_H
#define PROTOCOL_TABLES_CHECKPOINT_LIST_H

#include "protocol/tables/checkpoints.h"
#include "protocol/log/cursor.h"
#include "protocol/log/filter.h"
#include "protocol/message.h"

enum {
    /* The size of CLUSTER/tag-SCOPE/NUMBER-DIGEST.sqlite and a NUL. Escaping can turn each byte of
     * the scope into three. */
    CHECKPOINT_PATH_MAX = 2 * CLUSTER_ID_SIZE + 5 + 3 * CHECKPOINT_SCOPE_MAX + 1 + 20 + 1 + 16 + 8,
    CHECKPOINT_FULL_URL_MAX = CHECKPOINT_URL_MAX + 1 + CHECKPOINT_PATH_MAX,
};

/* Writes the NUL-terminated path of a checkpoint file, relative to the URL of its store. The path
 * contains the file's digest, so that a file is never overwritten by a different one. Returns the
 * length. */
size_t checkpoint_path(const uint8_t cluster[CLUSTER_ID_SIZE], struct span scope, uint64_t newest,
                       const uint8_t sha256[32], char path[CHECKPOINT_PATH_MAX]);

/* Returns the maximum length of a store's URL for this scope. The limit leaves room to append the
 * path of a checkpoint file without exceeding CHECKPOINT_FILE_URL_MAX. */
size_t checkpoint_url_room(struct span scope);

/* Describes the log from which the checkpoints were made. */
struct checkpoint_log {
    uint8_t cluster[CLUSTER_ID_SIZE];
    uint64_t history, first_id, ts;
};

/* Storage for the strings that a CHECKPOINT message points to. */
struct checkpoint_texts {
    char cursor[CURSOR_TEXT_MAX], url[CHECKPOINT_FULL_URL_MAX];
};

/* Fills a CHECKPOINT message. Its strings are borrowed from the arguments. */
void checkpoint_fill(const struct checkpoint_scope *scope, const struct checkpoint *checkpoint,
                     const struct checkpoint_log *log, struct checkpoint_texts *texts,
                     struct message *out);

/* Appends the array `checkpoints` of the reply `checkpoints_are`. Within each scope, the newest
 * checkpoint comes first. */
void checkpoint_list_encode(const struct checkpoints *table, const struct checkpoint_log *log,
                            struct bytes *out);

/* Appends the array `building`, which lists the builds in progress at log time `log->ts`. */
void checkpoint_list_encode_building(const struct checkpoints *table,
                                     const struct checkpoint_log *log, struct bytes *out);

/* Chooses the scope for a consumer with this filter. The consumer starts from that scope's newest
 * checkpoint. If the filter is a single tag, that tag's scope is preferred; the fallback is the
 * scope `*`. Returns NULL if neither has a usable checkpoint. */
const struct checkpoint_scope *checkpoint_list_find(const struct checkpoints *table,
                                                    const struct filter *filter, uint64_t first_id);

#endif
