/* print_text.h - text from elsewhere, as a terminal may show it.
 *
 * Control characters (also U+0080 to U+009F, which terminals obey as well) and what is not UTF-8
 * become a dot. */
#ifndef CMD_CHANGEAGENT_PRINT_TEXT_H
#define CMD_CHANGEAGENT_PRINT_TEXT_H

#include "common/bytes.h"

#include <stdio.h>

/* Writes at most `max` bytes of the text, without half a character at the end. Returns how many
 * characters it wrote. */
uint32_t print_text(FILE *file, struct span text, size_t max);

/* Writes the whole text, with \xNN instead of a dot for each such byte. Tabs are kept. */
void print_escaped(FILE *file, struct span text);

/* Writes the whole text on stdout, with blanks behind it up to this many characters. */
void print_cell(const char *text, uint32_t width);

/* Makes a text so in place. */
void print_text_clean(char *text);

/* Writes a line on stderr: "changeagent: " and the message. */
void print_stderr(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
