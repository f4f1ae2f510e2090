#include "outbox/text_array.h"

void text_array_add(struct bytes *array, const char *text)
{
    bytes_append(array, array->size == 0 ? "{" : ",", 1);
    if (text == NULL) {
        bytes_append_span(array, SPAN_TEXT("NULL"));
        return;
    }
    bytes_append(array, "\"", 1);
    for (; *text != '\0'; text++) {
        bytes_append(array, "\\", *text == '"' || *text == '\\');
        bytes_append(array, text, 1);
    }
    bytes_append(array, "\"", 1);
}

const char *text_array_literal(struct bytes *array)
{
    if (array->size == 0)
        return "{}";
    memcpy(bytes_reserve(array, sizeof "}"), "}", sizeof "}");
    return (const char *)array->data;
}
