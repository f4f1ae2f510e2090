/* config_text.h - normalizes a configuration file for the ZPL parser.
 *
 * The file can have a byte-order mark, CR LF, blanks at the end of lines, indented comments, and
 * any indentation that is the same for all options of a section. Line numbers do not change. */
#ifndef COMMON_CONFIG_TEXT_H
#define COMMON_CONFIG_TEXT_H

#include "common/bytes.h"

struct config_text_fault {
    unsigned line;
    char name[64]; /* section or option in this line; can be empty */
    char advice[160];
};

/* Appends the normalized text and a NUL to `out`, and counts the sections. False: `fault` says what
 * is wrong. */
bool config_text_clean(struct span text, struct bytes *out, uint32_t *count,
                       struct config_text_fault *fault);

#define CONFIG_TEXT_SECTIONS \
    "node supervisor storage consensus discovery api checkpointer gateway outbox validator sync"

/* Returns true for the section of any program. Each reads its own and skips the others. */
bool config_text_is_section(struct span name);

#endif
