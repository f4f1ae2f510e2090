#include "delivery/sync/failure.h"

#include "client/program/print_text.h"

#include <errno.h>
#include <stdarg.h>

enum err failure_set(struct failure *failure, enum err err, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(failure->text, sizeof failure->text, format, list);
    va_end(list);
    print_text_clean(failure->text);
    return err;
}

enum err failure_set_errno(struct failure *failure, const char *action, const char *path)
{
    return failure_set(failure, ERR_IO, "%s: cannot %s %s", strerror(errno), action, path);
}
