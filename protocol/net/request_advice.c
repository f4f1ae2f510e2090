#include "protocol/net/request_advice.h"

#include <stdio.h>

static void explain_field(const struct message_field *field, char text[REQUEST_ADVICE_MAX])
{
    const char *name = field->name;
    if (field->kind == FIELD_U64)
        snprintf(text, REQUEST_ADVICE_MAX, "%s: must be an integer that is not negative", name);
    else if (field->kind == FIELD_FLAG)
        snprintf(text, REQUEST_ADVICE_MAX, "%s: must be true or false", name);
    else if (field->kind == FIELD_TEXT)
        snprintf(text, REQUEST_ADVICE_MAX, "%s: must be a string of at most %zu bytes", name,
                 field->max);
    else if (field->kind == FIELD_TEXTS)
        snprintf(text, REQUEST_ADVICE_MAX,
                 "%s: must be an array of at most %d strings, each of at most %zu bytes", name,
                 TEXTS_MAX, field->max);
    else if (field->kind == FIELD_RAW)
        snprintf(text, REQUEST_ADVICE_MAX, "%s: must have at most %zu bytes", name, field->max);
    else if (strcmp(name, "body") == 0)
        snprintf(text, REQUEST_ADVICE_MAX,
                 "body: must be a map with `changes`, or a bin with such a map, of at most 4 MiB");
    else
        snprintf(text, REQUEST_ADVICE_MAX,
                 "%s: must be a msgpack bin or a string of at most %zu bytes", name, field->max);
}

const char *request_advice(enum err err, const struct message_notes *notes,
                           char text[REQUEST_ADVICE_MAX])
{
    if (err == ERR_UNKNOWN_VERB)
        return "verb: it is missing, or this server does not know this request type; hello lists "
               "the ones it knows";
    if (notes->field == NULL)
        return "the last frame of a request must be one well-formed msgpack map with string keys, "
               "such as {\"verb\": \"hello\"}; see docs/zeromq.md";
    if (notes->expected == NULL)
        snprintf(text, REQUEST_ADVICE_MAX, "%s: belongs inside `body`, beside `changes`",
                 notes->field);
    else
        explain_field(notes->expected, text);
    return text;
}
