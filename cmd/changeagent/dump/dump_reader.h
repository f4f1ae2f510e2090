/* dump_reader.h - reads a dump change by change, in either format (protocol/export/dump_format.h).
 *
 * A truncated file is distinguished from a damaged one. Whether the hashes of the changes are right
 * is not checked here; see dump_reader_follows. */
#ifndef CMD_CHANGEAGENT_DUMP_DUMP_READER_H
#define CMD_CHANGEAGENT_DUMP_DUMP_READER_H

#include "cmd/changeagent/data/dump_parse.h"
#include "common/err.h"
#include "protocol/export/dump_format.h"

#include <stdio.h>

enum dump_reader_result {
    DUMP_READER_CHANGE,    /* the record has the next change */
    DUMP_READER_DONE,      /* the dump ends here, complete as far as its format can show */
    DUMP_READER_TRUNCATED, /* a binary dump that stops before its end block */
    DUMP_READER_BAD,       /* `err` and `wrong` have the reason */
};

/* Members are for reading. Zeroed is closed. */
struct dump_reader {
    FILE *file; /* lent by the caller */
    const struct dump_format *format;
    bool lenient;                 /* for salvage: blocks may be missing or out of order */
    bool has_end;                 /* the end block was read */
    bool is_foreign;              /* the file begins as another program would write it */
    uint64_t number;              /* of the line or block read last, from 1 on */
    uint64_t offset, next_offset; /* where it begins, and where the next one begins */
    uint64_t intact_size;         /* binary: bytes up to the end of the last intact change */
    uint64_t count;               /* changes read */
    struct bytes line;            /* read last, at most DUMP_READER_LINE_MAX of it */
    enum err err;
    const char *wrong;
    char reason[DUMP_PARSE_WRONG_MAX]; /* for `wrong`, where it is no constant */
};

/* A change has at most 1 MiB, and JSON may need six bytes for one. */
enum { DUMP_READER_LINE_MAX = 8 << 20 };

/* Reads from the current position of the file. With `format` NULL the first byte determines the
 * format, and every block must be in its place. Salvage gives the format; then blocks are accepted
 * in any order. */
void dump_reader_open(struct dump_reader *reader, FILE *file, const struct dump_format *format);
void dump_reader_close(struct dump_reader *reader);

/* Reads the next change into a zeroed record, which the caller closes whatever the result is. */
enum dump_reader_result dump_reader_next(struct dump_reader *reader, struct dump_record *record);

/* After DUMP_READER_BAD, in a file that can seek: moves to where the next block may begin. */
void dump_reader_skip(struct dump_reader *reader);

/* Writes the position of the line or block read last, for messages. */
enum { DUMP_READER_POSITION_MAX = 80 };
void dump_reader_position(const struct dump_reader *reader, char text[DUMP_READER_POSITION_MAX]);

/* The change of a row, without id, time and hash. It points into the row. */
struct change dump_reader_change(const struct ca_row *row);

/* Whether the record is the change after the one with this id and hash, and its own hash is right.
 * Before the first change of a log, id and hash are zero. */
bool dump_reader_follows(uint64_t id, const uint8_t hash[HASH_SIZE],
                         const struct dump_record *record);

/* Says why it does not, as a constant sentence. */
const char *dump_reader_why_not(uint64_t id, const uint8_t hash[HASH_SIZE],
                                const struct dump_record *record);

/* Restores a time that another program rounded: the hash shows which one is right. False: that is
 * not what is wrong with the record. */
bool dump_reader_restore_time(const uint8_t hash[HASH_SIZE], struct dump_record *record);

#endif
