/* consumers_kit.h - lists the consumers of a table below feature level 5, as a node does. */
#ifndef TESTS_KIT_CONSUMERS_KIT_H
#define TESTS_KIT_CONSUMERS_KIT_H

#include "protocol/tables/consumer_listing.h"
#include "protocol/tables/consumer_reports.h"

static inline void kit_list_consumers(const struct consumers *table, struct span owner,
                                      struct bytes *out)
{
    SCOPED(consumer_set) set = {0};
    SCOPED(bytes) rows = {0};
    consumer_set_import(&set, table);
    wire_pack_array(out, consumer_listing_encode_unpaged(&(struct table_context){0}, &set, owner,
                                                         (struct span){0}, &rows));
    bytes_append_span(out, bytes_span(&rows));
}

#endif
