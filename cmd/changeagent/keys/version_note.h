/* version_note.h - tells the user which version of a prefix a log position refers to. */
#ifndef CMD_CHANGEAGENT_KEYS_VERSION_NOTE_H
#define CMD_CHANGEAGENT_KEYS_VERSION_NOTE_H

#include "delivery/diff/differences.h"

enum { VERSION_NOTE_SIZE = 256 };

/* Writes "change ID" to `name`, followed by the message, if any, of the last put under the prefix
 * at or before `id`. */
void version_note_name(const struct differences *differences, uint64_t id,
                       char name[VERSION_NOTE_SIZE]);

/* If change `id` lies in the middle of a publish that spans several puts (see prefix_marker.h),
 * prints the versions before and after that publish on stderr. Prints nothing if the marker key
 * that identifies such a publish cannot be read. */
void version_note_inside(const struct differences *differences, uint64_t id, bool is_rollback);

#endif
