/* index_kit.h - writes an .index file in one call, without a job. */
#ifndef TESTS_KIT_INDEX_KIT_H
#define TESTS_KIT_INDEX_KIT_H

#include "storage/index/index_file.h"

static inline enum err kit_write_index(const char *segment_path, const struct segment_index *index,
                                       struct index_summary *summary)
{
    TRY(index_file_write_draft(segment_path, index, summary));
    return index_file_commit_draft(segment_path);
}

#endif
