/* release_notes.h - collects and prints notes about the individual machines of a release.
 *
 * The output stays short for a fleet of any size. For each kind of note, only the first few
 * machines get a line of their own; the remaining machines are grouped by reason and counted. JSON
 * output lists every machine that has a note. */
#ifndef CMD_CHANGEAGENT_PUBLISH_RELEASE_NOTES_H
#define CMD_CHANGEAGENT_PUBLISH_RELEASE_NOTES_H

#include "common/json_out.h"
#include "common/string_table.h"

enum release_note {
    RELEASE_NOTE_NONE,
    RELEASE_NOTE_LEFT_OUT,
    RELEASE_NOTE_UNAFFECTED,
    RELEASE_NOTE_DROPPED,
    RELEASE_NOTE_LEFT,
    RELEASE_NOTE_FAILED,
    RELEASE_NOTE_SILENT,
    /* The following kinds describe how a machine reverted after an abort. */
    RELEASE_NOTE_HEALTHY,
    RELEASE_NOTE_UNHEALTHY,
    RELEASE_NOTE_UNCONFIRMED,
    RELEASE_NOTE_KINDS,
};

/* A zeroed struct is valid and contains no notes. */
struct release_notes {
    struct string_table names, reasons;
    struct bytes notes;                 /* array of struct note, indexed like `names` */
    uint32_t lines[RELEASE_NOTE_KINDS]; /* how many single-machine lines were printed per kind */
};

/* Replaces the note on a machine. `reason` may be NULL, and is copied. */
void release_notes_set(struct release_notes *notes, const char *name, enum release_note kind,
                       const char *reason);

/* Prints on stderr the notes that have not been printed yet. Only the first few notes of each kind
 * are printed individually. The rest stay pending until a call with `summarizes` set prints them as
 * counts. */
void release_notes_print(struct release_notes *notes, bool summarizes);

/* Prints `text`, followed by the names of the machines with this kind of note. Prints nothing if
 * there are no such machines. */
void release_notes_print_names(const struct release_notes *notes, enum release_note kind,
                               const char *text);

/* Writes the notes as a JSON array called `name`. Each element is an object with the members
 * "name", "state" and "reason". */
void release_notes_write(const struct release_notes *notes, const char *name,
                         struct json_out *json);
void release_notes_close(struct release_notes *notes);

#endif
