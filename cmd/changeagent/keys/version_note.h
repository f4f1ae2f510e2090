/* version_note.h - tells the user which version of a prefix a point stands for. */
#ifndef CMD_CHANGEAGENT_KEYS_VERSION_NOTE_H
#define CMD_CHANGEAGENT_KEYS_VERSION_NOTE_H

#include "delivery/diff/differences.h"

enum { VERSION_NOTE_SIZE = 256 };

/* Writes "change ID", and the message of the last put under the prefix up to it if that is known.
 */
void version_note_name(const struct differences *differences, uint64_t id,
                       char name[VERSION_NOTE_SIZE]);

/* If the point is behind the marker of the prefix, names the versions before and after it on
 * stderr. It prints nothing if the marker cannot be read. */
void version_note_inside(const struct differences *differences, uint64_t id, bool is_rollback);

#endif
