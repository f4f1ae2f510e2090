/* checkpoint_list.h - PURE: the checkpoints as clients see them: where the files are, and the
 * cursor that continues from each. */
#ifndef PROTOCOL_TABLES_CHECKPOINT_LIST_H
#define PROTOCOL_TABLES_CHECKPOINT_LIST_H

#include "protocol/tables/checkpoints.h"
#include "protocol/log/cursor.h"
#include "protocol/log/filter.h"
#include "protocol/message.h"

enum {
    /* CLUSTER/tag-SCOPE/NUMBER-DIGEST.sqlite and a NUL; each byte of the scope can become three. */
    CHECKPOINT_PATH_MAX = 2 * CLUSTER_ID_SIZE + 5 + 3 * CHECKPOINT_SCOPE_MAX + 1 + 20 + 1 + 16 + 8,
    CHECKPOINT_FULL_URL_MAX = CHECKPOINT_URL_MAX + 1 + CHECKPOINT_PATH_MAX,
};

/* Writes the place of a file below the URL of its store, and a NUL. It contains the digest of the
 * file, so that no file is ever replaced by another one. Returns the length. */
size_t checkpoint_path(const uint8_t cluster[CLUSTER_ID_SIZE], struct span scope, uint64_t newest,
                       const uint8_t sha256[32], char path[CHECKPOINT_PATH_MAX]);

/* Returns how long the URL of a store may be, so that those of the files of this scope fit. */
size_t checkpoint_url_room(struct span scope);

/* The log that the table belongs to. */
struct checkpoint_log {
    uint8_t cluster[CLUSTER_ID_SIZE];
    uint64_t history, first_id, ts;
};

/* Keeps the texts of a message. */
struct checkpoint_texts {
    char cursor[CURSOR_TEXT_MAX], url[CHECKPOINT_FULL_URL_MAX];
};

/* Fills a message CHECKPOINT, which lends its texts from the arguments. */
void checkpoint_fill(const struct checkpoint_scope *scope, const struct checkpoint *checkpoint,
                     const struct checkpoint_log *log, struct checkpoint_texts *texts,
                     struct message *out);

/* Appends the array `checkpoints` of checkpoints_are: of each scope the newest one first. */
void checkpoint_list_encode(const struct checkpoints *table, const struct checkpoint_log *log,
                            struct bytes *out);

/* Appends the array `building`: who builds at log time `log->ts`. */
void checkpoint_list_encode_building(const struct checkpoints *table,
                                     const struct checkpoint_log *log, struct bytes *out);

/* Finds the scope whose newest checkpoint a consumer with this filter starts from: the scope equal
 * to its only tag, else that of all changes. NULL: none is usable. */
const struct checkpoint_scope *checkpoint_list_find(const struct checkpoints *table,
                                                    const struct filter *filter, uint64_t first_id);

#endif
