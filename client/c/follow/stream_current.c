#include "client/c/follow/stream_current.h"

enum { PAUSE_MIN_MS = 50, PAUSE_MAX_MS = 2000 };

void stream_current_set_request(const struct stream_current *current, uint64_t position,
                                struct message_list *list)
{
    list->min_id = max_u64(list->min_id, current->complete_id);
    if (!current->is_probing && position >= current->until)
        return;
    list->current = list->latest = true;
    list->until = current->is_probing ? 1 : current->until;
}

bool stream_current_on_page(struct stream_current *current, uint64_t position,
                            const struct message_list_is *page)
{
    if (!page->at_end && page->scanned_to <= position) {
        current->pause_ms = min_u64(max_u64(2ull * current->pause_ms, PAUSE_MIN_MS), PAUSE_MAX_MS);
        return false;
    }
    bool was_probe = current->is_probing;
    if (was_probe)
        current->until = page->last_id;
    current->complete_id = max_u64(current->complete_id, page->last_id);
    current->is_probing = false;
    current->pause_ms = 0;
    return !was_probe;
}
