#include "api/core/refused_names.h"

#include "common/text.h"
#include "protocol/wire.h"

bool refused_names_add(struct refused_names *names, struct span name, uint64_t now_ms)
{
    struct refused_name *slot = names->at;
    for (size_t i = 1; i < REFUSED_NAMES_MAX && !span_is(name, slot->name); i++)
        if (span_is(name, names->at[i].name) || names->at[i].until_ms < slot->until_ms)
            slot = &names->at[i];
    bool is_new = !span_is(name, slot->name) || slot->until_ms <= now_ms;
    span_to_string(slot->name, sizeof slot->name, name);
    slot->count = is_new ? 1 : slot->count + 1;
    slot->until_ms = now_ms + REFUSED_NAMES_KEEP_MS;
    return is_new;
}

void refused_names_pack(const struct refused_names *names, uint64_t now_ms, struct bytes *out)
{
    uint32_t count = 0;
    for (size_t i = 0; i < REFUSED_NAMES_MAX; i++)
        count += names->at[i].until_ms > now_ms;
    if (count > 0)
        wire_pack_map(out, count);
    for (size_t i = 0; i < REFUSED_NAMES_MAX; i++)
        if (names->at[i].until_ms > now_ms)
            wire_pack_counter(out, names->at[i].name, names->at[i].count);
}
