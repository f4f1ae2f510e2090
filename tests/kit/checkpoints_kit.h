/* checkpoints_kit.h - valid records of checkpoints, to be changed by a test. */
#ifndef TESTS_KIT_CHECKPOINTS_KIT_H
#define TESTS_KIT_CHECKPOINTS_KIT_H

#include "protocol/tables/checkpoints.h"

#include <stdio.h>

#define CHECKPOINT_KIT_HISTORY UINT64_C(0xabcdef)

static const uint8_t checkpoint_kit_hash[HASH_SIZE] = {1, 2, 3};

static inline struct checkpoint_record start_record(const char *scope, const char *by, uint64_t id,
                                                    uint64_t after)
{
    return (struct checkpoint_record){.scope = SPAN_TEXT(scope),
                                      .start = id,
                                      .after = after,
                                      .by = SPAN_TEXT(by),
                                      .takeover_s = 60,
                                      .hold_s = 600};
}

static inline struct checkpoint_record end_record(const char *scope, const char *by, uint64_t id)
{
    return (struct checkpoint_record){.scope = SPAN_TEXT(scope),
                                      .end = id,
                                      .by = SPAN_TEXT(by),
                                      .hold_s = 600,
                                      .history = SPAN("0000000000abcdef", 16),
                                      .newest = id,
                                      .url = SPAN_TEXT("https://files.example.com/cp"),
                                      .bytes = 4096,
                                      .rows = 3,
                                      .sha256 = SPAN(checkpoint_kit_hash, 32),
                                      .hash = SPAN(checkpoint_kit_hash, HASH_SIZE)};
}

static inline enum err record_change(struct checkpoints *table,
                                     const struct checkpoint_record *record,
                                     const struct table_context *log)
{
    SCOPED(bytes) body = {0};
    checkpoint_record_encode(record, &body);
    return table_apply(&checkpoints_table, table, bytes_span(&body), log);
}

#endif
