/* Every put passes through some of these functions, so the functions test the put's flags directly
 * instead of looping over the table definitions. */
#include "protocol/tables/registry.h"

const struct table_def *table_of_kind(enum entry_kind kind)
{
#define ADDRESS(NAME, name, flag) &name##_table,
    static const struct table_def *const defs[] = { ALL_TABLES(ADDRESS) NODE_TABLES(ADDRESS) };
    for (size_t i = 0; i < COUNT_OF(defs); i++)
        if (defs[i]->kind == kind)
            return defs[i];
    return NULL;
}

const struct table_def *table_of_put(const struct message_put *put)
{
#define RETURN_IF_SET(NAME, name, flag) \
    if (put->flag)                      \
        return &name##_table;
    ALL_TABLES(RETURN_IF_SET)
    return NULL;
}

uint32_t table_count_put_flags(const struct message_put *put)
{
    uint32_t count = 0;
#define COUNT(NAME, name, flag) count += put->flag;
    ALL_TABLES(COUNT)
    return count;
}

bool table_put_needs_operator(const struct message_put *put)
{
#define TRUE_IF_CLOSED(NAME, name, flag)            \
    if (put->flag && !name##_table.open_to_clients) \
        return true;
    ALL_TABLES(TRUE_IF_CLOSED)
    return false;
}

void table_set_put_flag(const struct table_def *def, struct message_put *put)
{
#define SET(NAME, name, flag) put->flag = def == &name##_table;
    ALL_TABLES(SET)
}
