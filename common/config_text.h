/* config_text.h - normalizes a configuration file for the parser of ZPL, ZeroMQ's configuration
 * format.
 *
 * The file can have a byte-order mark, CR LF, trailing whitespace, indented comments, and any
 * indentation that is the same for all options of a section. Normalization preserves line
 * numbers. */
#ifndef COMMON_CONFIG_TEXT_H
#define COMMON_CONFIG_TEXT_H

#include "common/bytes.h"

struct config_text_fault {
    unsigned line;
    char name[64]; /* the name of the section or option on the invalid line; may be empty */
    char advice[160];
};

/* Appends the normalized text and a NUL to `out`, and counts the sections. Returns false if the
 * text is invalid, and describes the problem in `fault`. */
bool config_text_clean(struct span text, struct bytes *out, uint32_t *count,
                       struct config_text_fault *fault);

#define CONFIG_TEXT_SECTIONS \
    "node supervisor storage consensus discovery api checkpointer gateway outbox validator sync"

/* Returns true if `name` is one of CONFIG_TEXT_SECTIONS. Each program reads its own sections and
 * skips the others. */
bool config_text_is_section(struct span name);

#endif
