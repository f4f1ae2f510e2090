#include "cmd/changeagent/publish/release_notes.h"

#include "client/program/print_text.h"
#include "common/clock.h"
#include "common/err.h"

#include <inttypes.h>

enum { LINES_MAX = 10, REASONS_MAX = 3, NAMES_MAX = 10 };

struct note {
    enum release_note kind;
    uint32_t reason;
    bool is_new;
};

/* The wording for each kind of note: `state` is used in JSON, `one` in a line about a single
 * machine, and `many` in a line that counts machines. If `one` is NULL, no single-machine lines are
 * printed for the kind. */
static const struct {
    const char *state, *one, *many;
} words[RELEASE_NOTE_KINDS] = {
    [RELEASE_NOTE_LEFT_OUT] = {"left_out", "is left out", "left out"},
    [RELEASE_NOTE_UNAFFECTED] = {"unaffected", NULL, "not affected by the change"},
    [RELEASE_NOTE_DROPPED] = {"dropped", "dropped out before it switched", "dropped out"},
    [RELEASE_NOTE_LEFT] = {"left", "has signed off, and neither passes nor fails", "signed off"},
    [RELEASE_NOTE_FAILED] = {"failed", "failed", "failed"},
    [RELEASE_NOTE_SILENT] = {"silent", "is silent", "silent"},
    [RELEASE_NOTE_HEALTHY] = {"healthy", NULL, NULL},
    [RELEASE_NOTE_UNHEALTHY] = {"unhealthy", "is NOT healthy after its revert",
                                "NOT healthy after their revert"},
    [RELEASE_NOTE_UNCONFIRMED] = {"unconfirmed", "has not confirmed its revert",
                                  "without a confirmed revert"},
};

static struct note *note_at(const struct release_notes *notes, uint32_t number)
{
    return (struct note *)notes->notes.data + number;
}

static void append_reason(const struct release_notes *notes, uint32_t reason, struct bytes *line)
{
    struct span text = string_table_text(&notes->reasons, reason);
    bytes_append_span(line, SPAN_TEXT(text.size > 0 ? ": " : ""));
    print_escaped_append(line, text);
}

static void print_one(struct release_notes *notes, uint32_t number)
{
    struct note *note = note_at(notes, number);
    SCOPED(bytes) line = {0};
    print_escaped_append(&line, string_table_text(&notes->names, number));
    bytes_append(&line, " ", 1);
    bytes_append_span(&line, SPAN_TEXT(words[note->kind].one));
    append_reason(notes, note->reason, &line);
    print_stderr("release: %.*s", (int)line.size, (const char *)line.data);
    note->is_new = false;
    notes->lines[note->kind]++;
}

/* Marks the unprinted notes that have this kind and reason as printed, and returns how many there
 * were. If `reason` is STRING_TABLE_NONE, notes with any reason match. */
static uint64_t take_new(struct release_notes *notes, enum release_note kind, uint32_t reason)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < notes->names.count; i++) {
        struct note *note = note_at(notes, i);
        if (note->is_new && note->kind == kind &&
            (reason == STRING_TABLE_NONE || note->reason == reason)) {
            note->is_new = false;
            count++;
        }
    }
    return count;
}

static void summarize(struct release_notes *notes, enum release_note kind)
{
    for (uint32_t i = 0, reasons = 0; i < notes->names.count; i++) {
        const struct note *note = note_at(notes, i);
        if (!note->is_new || note->kind != kind)
            continue;
        SCOPED(bytes) reason = {0};
        bool is_rest = reasons++ == REASONS_MAX;
        uint64_t count = take_new(notes, kind, is_rest ? STRING_TABLE_NONE : note->reason);
        if (is_rest)
            bytes_append_span(&reason, SPAN_TEXT(" for other reasons; -o json lists all"));
        else
            append_reason(notes, note->reason, &reason);
        bytes_append(&reason, "", 1);
        print_stderr("release: %" PRIu64 " %smachine%s %s%s", count,
                     words[kind].one != NULL ? "more " : "", count == 1 ? "" : "s",
                     words[kind].many, (const char *)reason.data);
    }
}

void release_notes_set(struct release_notes *notes, const char *name, enum release_note kind,
                       const char *reason)
{
    uint32_t count = notes->names.count;
    if (count == 0) {
        random_fill(notes->names.key, sizeof notes->names.key);
        random_fill(notes->reasons.key, sizeof notes->reasons.key);
    }
    uint32_t number = string_table_add(&notes->names, SPAN_TEXT(name));
    if (number == count)
        bytes_append(&notes->notes, &(struct note){0}, sizeof(struct note));
    struct note *note = note_at(notes, number);
    note->is_new = (note->is_new || note->kind != kind) && words[kind].many != NULL;
    note->kind = kind;
    note->reason = string_table_add(&notes->reasons, SPAN_TEXT(reason != NULL ? reason : ""));
}

void release_notes_print(struct release_notes *notes, bool summarizes)
{
    for (enum release_note kind = RELEASE_NOTE_NONE; kind < RELEASE_NOTE_KINDS; kind++) {
        for (uint32_t i = 0; words[kind].one != NULL && i < notes->names.count; i++)
            if (note_at(notes, i)->is_new && note_at(notes, i)->kind == kind &&
                notes->lines[kind] < LINES_MAX)
                print_one(notes, i);
        if (summarizes)
            summarize(notes, kind);
    }
}

void release_notes_print_names(const struct release_notes *notes, enum release_note kind,
                               const char *text)
{
    SCOPED(bytes) names = {0};
    uint64_t count = 0;
    for (uint32_t i = 0; i < notes->names.count; i++)
        if (note_at(notes, i)->kind == kind && ++count <= NAMES_MAX) {
            bytes_append_span(&names, SPAN_TEXT(count > 1 ? ", " : ""));
            print_escaped_append(&names, string_table_text(&notes->names, i));
        }
    if (count > NAMES_MAX)
        print_stderr("release: %s: %.*s and %" PRIu64 " more", text, (int)names.size,
                     (const char *)names.data, count - NAMES_MAX);
    else if (count > 0)
        print_stderr("release: %s: %.*s", text, (int)names.size, (const char *)names.data);
}

void release_notes_write(const struct release_notes *notes, const char *name, struct json_out *json)
{
    json_out_begin(json, name, '[');
    for (uint32_t i = 0; i < notes->names.count; i++) {
        const struct note *note = note_at(notes, i);
        if (note->kind == RELEASE_NOTE_NONE)
            continue;
        json_out_begin(json, NULL, '{');
        json_out_text(json, "name", string_table_text(&notes->names, i));
        json_out_string(json, "state", words[note->kind].state);
        json_out_text(json, "reason", string_table_text(&notes->reasons, note->reason));
        json_out_end(json, '}');
    }
    json_out_end(json, ']');
}

void release_notes_close(struct release_notes *notes)
{
    string_table_close(&notes->names);
    string_table_close(&notes->reasons);
    bytes_close(&notes->notes);
    *notes = (struct release_notes){0};
}
