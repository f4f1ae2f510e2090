#include "authority/authority_options.h"

#include <stdarg.h>
#include <stdio.h>

enum err authority_reject(const struct authority_options *options, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(options->mistake, AUTHORITY_MISTAKE_MAX, format, list);
    va_end(list);
    return ERR_CONFIG;
}

enum err authority_refuse_name(const struct authority_options *options, const char *why,
                               struct span name)
{
    return authority_reject(options, "%.*s: %s", (int)name.size, (const char *)name.data, why);
}
