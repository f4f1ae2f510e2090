/* protocol-inner.c - describes the message table in Markdown: `make protocol-inner`. */
#include "protocol/message.h"

#include <stdio.h>

static const char *const kinds[] = {
    [FIELD_U64] = "number", [FIELD_FLAG] = "flag",       [FIELD_TEXT] = "text",
    [FIELD_BIN] = "bytes",  [FIELD_RECORDS] = "records", [FIELD_TEXTS] = "list of texts",
    [FIELD_RAW] = "value",
};

static void print_message(unsigned type, const struct message_info *info)
{
    printf("### %u `%s`: %s to %s, %s\n\n%s\n\n", type, info->name,
           message_process_name(info->from), message_process_name(info->to),
           info->is_request ? "request" : "reply", info->sentence);
    if (info->fields[0].name == NULL)
        return;
    printf("| field | kind | maximum | meaning |\n|---|---|---|---|\n");
    for (const struct message_field *field = info->fields; field->name != NULL; field++) {
        char max[32] = "";
        if (field->max > 0)
            snprintf(max, sizeof max, "%zu bytes", field->max);
        printf("| `%s` | %s | %s | %s |\n", field->name, kinds[field->kind], max, field->sentence);
    }
    printf("\n");
}

int main(void)
{
    printf("# Messages between processes\n\n"
           "This page lists every message that clients, the processes of a node and servers send.\n"
           "[protocol.md](../docs/internals/protocol.md) explains how clients use theirs.\n"
           "The [glossary](../docs/internals/design.md#glossary) defines the terms.\n"
           "This page is generated from `protocol/messages.def`.\n\n"
           "Between the processes of a node, a message is a frame that contains a msgpack array:\n"
           "the number of the message, followed by its fields in the order of the table. Between\n"
           "servers, the array begins with the *peer head*: the protocol version, the cluster id\n"
           "(followed by the 8 bytes of the history, unless this is the first history), the\n"
           "sender and its incarnation, the receiver and its incarnation, and the term.\n\n"
           "A missing field counts as zero, false or empty, and unknown fields at the end are\n"
           "ignored, so different versions can work together. The description of a flag says\n"
           "what the value true means.\n\n");
    for (unsigned type = 1; type < MESSAGE_TYPE_MAX; type++)
        if (message_info(type)->name != NULL)
            print_message(type, message_info(type));
    return 0;
}
