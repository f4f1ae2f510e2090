#include "delivery/sync/touched_names.h"

#include "common/clock.h"
#include "delivery/sync/file_times.h"

#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

enum { TEXT_BYTES_MAX = KiB(256) };

void touched_names_open(struct touched_names *touched, const char *base)
{
    touched->base = base;
    touched->opened_ns = clock_wall_ns(NULL);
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

bool touched_names_has_base_changed(const struct touched_names *touched)
{
    for (uint32_t i = 0; i < touched->names.count; i++) {
        struct span name = string_table_text(&touched->names, i);
        char path[2 * PATH_MAX];
        struct stat info;
        snprintf(path, sizeof path, "%s/%.*s", touched->base, (int)name.size, name.data);
        if (lstat(path, &info) == 0 && S_ISDIR(info.st_mode) &&
            !file_time_is_before(info.st_ctim, touched->opened_ns))
            return true;
    }
    return false;
}
