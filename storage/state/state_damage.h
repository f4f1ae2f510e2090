/* state_damage.h - notes that a state.db is damaged, for the next start.
 *
 * The notes are small files beside state.db. The first one says that damage was found: the next
 * start rebuilds the state if the log still begins with entry 1, and the note goes with the old
 * file (state_remove). The second one says that the log cannot rebuild it, because a sealed segment
 * is damaged, too: it stays until a snapshot brings another log. */
#ifndef STORAGE_STATE_STATE_DAMAGE_H
#define STORAGE_STATE_STATE_DAMAGE_H

#include "storage/file/generation.h"

#include <stdint.h>

/* Writes the first note durably. `path` is that of state.db. ERR_IO, ERR_NOSPACE. */
MUST_USE enum err state_damage_mark(const char *path);
bool state_damage_is_marked(const char *path);

/* Returns `err`, but writes the first note and returns ERR_IO in place of ERR_CORRUPT: a process
 * that ends with an I/O error is started again, and one that ends as corrupt is not. */
MUST_USE enum err state_damage_on_corrupt(const char *path, enum err err);

/* Writes the second note. `index` is that of the entry that cannot be read. */
MUST_USE enum err state_damage_mark_lost(const char *path, uint64_t index);
bool state_damage_is_lost(const char *path);

/* Moves the state.db of `home` into the directory state.damaged, where `salvage` finds it. That
 * replaces an earlier copy. Returns ERR_IO or ERR_NOSPACE on failure, and
 * can be repeated after a crash. */
MUST_USE enum err state_damage_set_aside(const char *home);

#endif
