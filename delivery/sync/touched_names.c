#include "delivery/sync/touched_names.h"

#include "common/clock.h"

enum { TEXT_BYTES_MAX = KiB(256) };

void touched_names_open(struct touched_names *touched, const char *base)
{
    touched->base = base;
    random_fill(touched->names.key, sizeof touched->names.key);
    touched_names_add(touched, ".");
}

void touched_names_close(struct touched_names *touched)
{
    string_table_close(&touched->names);
    *touched = (struct touched_names){0};
}

void touched_names_add(struct touched_names *touched, const char *name)
{
    if (touched->names.texts.size > TEXT_BYTES_MAX)
        touched_names_close(touched);
    if (touched->base != NULL)
        (void)string_table_add(&touched->names, SPAN_TEXT(name));
}

bool touched_names_has(const struct touched_names *touched, const char *name)
{
    return touched->base == NULL ||
           string_table_find(&touched->names, SPAN_TEXT(name)) != STRING_TABLE_NONE;
}

bool touched_names_cover(const struct touched_names *touched, const char *base)
{
    return touched != NULL && touched->base != NULL && strcmp(touched->base, base) == 0;
}
