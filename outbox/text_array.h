/* text_array.h - builds the literal of a PostgreSQL text[]. */
#ifndef OUTBOX_TEXT_ARRAY_H
#define OUTBOX_TEXT_ARRAY_H

#include "common/bytes.h"

/* `text` is NULL for a null element. */
void text_array_add(struct bytes *array, const char *text);

/* Returns the literal, which is valid until the next element is added. */
const char *text_array_literal(struct bytes *array);

#endif
