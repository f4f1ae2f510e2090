#include "delivery/sync/sync_progress.h"

#include "client/program/exit_code.h"
#include "common/bytes.h"

#include <assert.h>

const struct retry *sync_progress_failure(const struct sync_progress *progress)
{
    const struct retry *work[] = {progress->open, progress->update, progress->reload};
    for (size_t i = 0; i < COUNT_OF(work); i++)
        if (retry_has_failed(work[i]))
            return work[i];
    return NULL;
}

bool sync_progress_is_pending(const struct sync_progress *progress)
{
    if (!progress->is_synced || progress->is_held || progress->is_resetting)
        return true;
    if (!progress->has_copy)
        return !retry_has_failed(progress->open);
    return progress->update->state == RETRY_WANTED ||
           (progress->owes_reload && !retry_has_failed(progress->reload));
}

uint64_t sync_progress_linked_id(const struct sync_progress *progress, uint64_t linked_id,
                                 uint64_t last_id)
{
    if (!progress->has_base || !progress->is_synced || !progress->has_copy)
        return 0;
    bool is_updated = progress->update->state == RETRY_IDLE && !retry_has_failed(progress->update);
    return progress->is_built && is_updated ? last_id : linked_id;
}

/* While a large publish is incomplete (`is_behind_marker`), new keys do not trigger an update. The
 * stored keys are then used only to rebuild a directory that was removed or replaced. */
bool sync_progress_wants_update(const struct sync_progress *progress, bool has_new_keys,
                                bool is_intact)
{
    return (has_new_keys && !progress->is_behind_marker) ||
           (!is_intact && !retry_has_failed(progress->update));
}

void sync_progress_finish_once(const struct sync_progress *progress, bool has_state_in_use,
                               int *code)
{
    const struct retry *failed = sync_progress_failure(progress);
    if (sync_progress_is_pending(progress))
        return;
    assert(failed != NULL || !progress->owes_reload);
    bool is_settled = !progress->is_behind_marker ||
                      (progress->began_empty && (failed != NULL || has_state_in_use));
    bool is_system_error = failed == progress->update && !failed->is_rejected;
    if (progress->is_overdue)
        *code = EXIT_REFUSED;
    else if (is_settled && progress->is_current && progress->has_copy)
        *code = failed == NULL ? EXIT_OK : is_system_error ? EXIT_SYSTEM : EXIT_REFUSED;
}
