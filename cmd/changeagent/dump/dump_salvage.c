#include "cmd/changeagent/dump/dump_salvage.h"

#include "cmd/changeagent/dump/dump_reader.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/verbs.h"
#include "common/progress.h"
#include "common/text.h"
#include "protocol/log/cursor.h"
#include "protocol/export/dump_binary.h"
#include "protocol/export/dump_mode.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/types.h>

enum { SEARCH_BYTES = 1 << 20, MESSAGES_MAX = 50 };

/* A change after a gap. The next change decides whether it is genuine. */
struct pending {
    struct dump_record record;
    char position[DUMP_READER_POSITION_MAX];
    bool is_set;
};

struct dump_salvage {
    struct dump_reader reader;
    const struct dump_format *format; /* of the output */
    struct bytes out;
    struct pending pending;
    uint64_t changes, damaged, unproven, missing;
    uint64_t first_id, last_id; /* of the changes written; 0: none */
    uint8_t hash[HASH_SIZE];    /* of the last one */
    bool last_is_unproven;      /* its own hash could not be checked */
    bool failed;                /* stdout cannot be written */
    bool has_warned;            /* see dump_mode.h */
};

/* Returns the offset of the text, or the size of `head` if it is not there. */
static size_t find(struct span head, const void *text, size_t size)
{
    const uint8_t *at = memmem(head.data, head.size, text, size);
    return at != NULL ? (size_t)(at - head.data) : head.size;
}

const struct dump_format *dump_salvage_format(const char *path)
{
    static const char begin[] = "{\"id\":", database[] = "SQLite format 3";
    SCOPED(bytes) head = {0};
    FILE *file = fopen(path, "re");
    size_t got = file ? fread(bytes_reserve(&head, SEARCH_BYTES), 1, SEARCH_BYTES, file) : 0;
    if (file != NULL)
        fclose(file);
    struct span all = SPAN(head.data, got);
    size_t line = find(all, begin, sizeof begin - 1),
           block = find(all, dump_binary_mark, DUMP_BINARY_MARK);
    if (find(all, database, sizeof database) == 0 || (line == got && block == got))
        return NULL;
    return line < block ? &dump_format_lines : &dump_format_binary;
}

static void report_damage(struct dump_salvage *salvage, const char *position, const char *what)
{
    if (salvage->damaged++ < MESSAGES_MAX)
        fprintf(stderr, "%s: %s\n", position, what);
}

static void report_damage_here(struct dump_salvage *salvage, const char *what)
{
    char position[DUMP_READER_POSITION_MAX];
    dump_reader_position(&salvage->reader, position);
    report_damage(salvage, position, what);
}

static void flush(struct dump_salvage *salvage)
{
    struct bytes *out = &salvage->out;
    if (out->size > 0 && fwrite(out->data, 1, out->size, stdout) != out->size)
        salvage->failed = true;
    bytes_clear(out);
}

static void write_change(struct dump_salvage *salvage, const struct dump_record *record,
                         bool proven)
{
    struct dump_position position = {record->row.id, record->row.ts, SPAN(record->hash, HASH_SIZE)};
    struct change change = dump_reader_change(&record->row);
    if (position.id > salvage->last_id + 1) {
        fprintf(stderr, "missing: changes %" PRIu64 " to %" PRIu64 "\n", salvage->last_id + 1,
                position.id - 1);
        salvage->missing += position.id - 1 - salvage->last_id;
    }
    salvage->first_id = salvage->first_id == 0 ? position.id : salvage->first_id;
    salvage->last_id = position.id;
    salvage->last_is_unproven = !proven;
    salvage->unproven += !proven;
    memcpy(salvage->hash, record->hash, sizeof salvage->hash);
    salvage->changes++;
    dump_mode_restrict(stdout, &change, &salvage->has_warned);
    salvage->format->append(&position, &change, &salvage->out);
    flush(salvage);
}

static void clear_pending(struct pending *pending)
{
    dump_parse_close(&pending->record);
    pending->is_set = false;
}

static void write_pending(struct dump_salvage *salvage)
{
    write_change(salvage, &salvage->pending.record, false);
    clear_pending(&salvage->pending);
}

static void reject_pending(struct dump_salvage *salvage)
{
    report_damage(salvage, salvage->pending.position,
                  "its id is out of sequence with both the previous and the next change");
    clear_pending(&salvage->pending);
}

/* Takes the record, which is zeroed. */
static void set_pending(struct dump_salvage *salvage, struct dump_record *record)
{
    salvage->pending.record = *record;
    salvage->pending.record.row.tags = salvage->pending.record.tags;
    dump_reader_position(&salvage->reader, salvage->pending.position);
    salvage->pending.is_set = true;
    *record = (struct dump_record){0};
}

/* Writes or rejects the pending change, according to the change that was read after it. */
static void settle_pending(struct dump_salvage *salvage, const struct dump_record *record)
{
    const struct dump_record *pending = &salvage->pending.record;
    if (!salvage->pending.is_set)
        return;
    bool precedes = dump_reader_follows(pending->row.id, pending->hash, record);
    bool is_skipped = dump_reader_follows(salvage->last_id, salvage->hash, record) ||
                      record->row.id <= pending->row.id;
    if (!precedes && is_skipped && record->row.id > salvage->last_id)
        reject_pending(salvage);
    else if (record->row.id > pending->row.id)
        write_pending(salvage);
}

/* The time is restored here, before anything else judges the hash. */
static void take_change(struct dump_salvage *salvage, struct dump_record *record)
{
    if (record->row.id == salvage->last_id + 1 &&
        !dump_reader_follows(salvage->last_id, salvage->hash, record))
        (void)dump_reader_restore_time(salvage->hash, record);
    settle_pending(salvage, record);
    if (record->row.id <= salvage->last_id || salvage->pending.is_set)
        report_damage_here(salvage, "a change with this id, or a later one, was already found");
    else if (dump_reader_follows(salvage->last_id, salvage->hash, record))
        write_change(salvage, record, true);
    else if (record->row.id == salvage->last_id + 1 && !salvage->last_is_unproven)
        report_damage_here(salvage, "its hash does not follow from the previous change");
    else
        set_pending(salvage, record);
}

/* False: the dump ends here, or cannot be read any further. */
static bool take_next(struct dump_salvage *salvage)
{
    struct dump_record record = {0};
    enum dump_reader_result result = dump_reader_next(&salvage->reader, &record);
    if (result == DUMP_READER_CHANGE) {
        take_change(salvage, &record);
    } else if (result != DUMP_READER_DONE) {
        report_damage_here(salvage, salvage->reader.wrong);
        dump_reader_skip(&salvage->reader);
    }
    dump_parse_close(&record);
    return result != DUMP_READER_DONE && salvage->reader.err != ERR_IO;
}

static int report(const struct dump_salvage *salvage)
{
    char hash[2 * HASH_SIZE + 1];
    bool is_complete = salvage->damaged == 0 && salvage->missing == 0 && salvage->changes > 0;
    hex_encode(salvage->hash, HASH_SIZE, hash);
    fprintf(stderr, "%" PRIu64 " changes, ids %" PRIu64 " to %" PRIu64 ", hash %s\n",
            salvage->changes, salvage->first_id, salvage->last_id, hash);
    if (salvage->unproven > 0)
        fprintf(stderr,
                "%" PRIu64
                " of them cannot be verified, because the change before each of them is missing\n",
                salvage->unproven);
    fprintf(stderr, "%s: %" PRIu64 " %s are damaged, %" PRIu64 " changes are missing\n",
            is_complete ? "nothing is missing" : "missing", salvage->damaged,
            salvage->reader.format == &dump_format_binary ? "places" : "lines", salvage->missing);
    if (salvage->failed) {
        print_stderr("salvage: cannot write: %s", strerror(errno));
        return EXIT_SYSTEM;
    }
    return is_complete ? EXIT_OK : EXIT_DAMAGED;
}

static void dump_salvage_close(struct dump_salvage *salvage)
{
    dump_reader_close(&salvage->reader);
    clear_pending(&salvage->pending);
    bytes_close(&salvage->out);
}

int dump_salvage(const char *path, const struct dump_format *from, const struct dump_format *to)
{
    SCOPED(dump_salvage) salvage = {0};
    struct progress progress = {0};
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        print_stderr("salvage: %s: %s", path, strerror(errno));
        return EXIT_SYSTEM;
    }
    dump_reader_open(&salvage.reader, file, from);
    salvage.format = to;
    salvage.format->begin(&salvage.out);
    while (!salvage.failed && take_next(&salvage))
        progress_show(&progress, salvage.changes, 0, "changes");
    progress_wipe(&progress);
    if (salvage.pending.is_set)
        write_pending(&salvage);
    salvage.format->end(salvage.changes, &salvage.out);
    flush(&salvage);
    fclose(file);
    salvage.failed = fflush(stdout) != 0 || salvage.failed;
    return report(&salvage);
}
