#include "outbox/outbox_schema.h"

/* The first file begins a transaction, and the last one commits it. */
__asm__(".pushsection .rodata\n"
        "schema_text:\n"
        ".irp file, outbox, rendering, last_id, capture, triggers, reals, tracking, tables, "
        "publish, compare, orders, relay_role, rights\n"
        ".incbin \"outbox/sql/\\file\\().sql\"\n"
        ".ascii \"\\n\"\n"
        ".endr\n"
        ".byte 0\n"
        ".popsection\n");
extern const char schema_text[];

const char *outbox_schema(void)
{
    return schema_text;
}
