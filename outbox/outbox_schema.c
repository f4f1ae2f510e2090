#include "outbox/outbox_schema.h"

#include "common/bytes.h"
#include "common/version.h"

/* The first file begins a transaction, and the last one commits it. */
__asm__(".pushsection .rodata\n"
        "schema_text:\n"
        ".irp file, outbox, rendering, last_id, capture, triggers, reals, tracking, tables, "
        "publish, compare, orders, receipts, last_event, relay_role, rights\n"
        ".incbin \"outbox/sql/\\file\\().sql\"\n"
        ".ascii \"\\n\"\n"
        ".endr\n"
        ".byte 0\n"
        ".popsection\n");
extern const char schema_text[];

const char *outbox_schema(void)
{
    static const char place[] = "@VERSION@";
    static struct bytes text;
    const char *at = strstr(schema_text, place);
    if (text.size == 0) {
        bytes_append(&text, schema_text, (size_t)(at - schema_text));
        bytes_append_span(&text, SPAN_TEXT(version_text));
        bytes_append_string(&text, SPAN_TEXT(at + strlen(place)));
    }
    return (const char *)text.data;
}
