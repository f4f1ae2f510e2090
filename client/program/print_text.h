/* print_text.h - prints untrusted text safely on a terminal.
 *
 * Control characters (including U+0080 to U+009F, which terminals also interpret) and bytes that
 * are not valid UTF-8 are replaced with dots. */
#ifndef CLIENT_PROGRAM_PRINT_TEXT_H
#define CLIENT_PROGRAM_PRINT_TEXT_H

#include "common/bytes.h"

#include <stdio.h>

/* Writes the whole text. */
void print_text(FILE *file, struct span text);

/* Appends at most `max` bytes of the text, and never splits a UTF-8 character. */
void print_text_append(struct bytes *out, struct span text, size_t max);

/* Returns how many columns the text takes on a terminal: two for a wide character, and none for a
 * combining one. */
size_t print_text_width(struct span text);

/* Like print_text, but writes control characters and invalid bytes as \xNN. Tabs are kept. */
void print_escaped(FILE *file, struct span text);

/* Appends what print_escaped writes. */
void print_escaped_append(struct bytes *out, struct span text);

/* Replaces control characters and invalid bytes with dots, in place. */
void print_text_clean(char *text);

/* Writes a line on stderr: "changeagent: " and the message. */
void print_stderr(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
