/* dump_writer.h - writes changes of a node to a dump, and continues a dump that exists.
 *
 * An existing file is only changed after dump_writer_check has confirmed that it is a dump of the
 * node's log. A binary dump ends with an end block, which dump_writer_end writes and the next
 * change replaces. */
#ifndef CMD_CHANGEAGENT_DUMP_DUMP_WRITER_H
#define CMD_CHANGEAGENT_DUMP_DUMP_WRITER_H

#include "cmd/changeagent/dump/dump_reader.h"
#include "common/hash.h"

/* Members are for reading, except for the first four, which the caller may set. */
struct dump_writer {
    const char *verb;                 /* for messages */
    FILE *file;                       /* stdout, or as dump_writer_open sets it */
    const struct dump_format *format; /* NULL: the format of the file, or lines */
    uint64_t since;          /* id of the last change written; the dump continues after it */
    uint8_t hash[HASH_SIZE]; /* of that change */
    bool has_hash;
    uint64_t first;       /* id of the first change of the file; 0: none, or not known (lines) */
    uint64_t intact_size; /* of the file; a damaged rest is cut off before anything is written */
    uint64_t synced_size; /* of the file when `appending` began */
    uint64_t count;       /* changes in the file */
    uint64_t written;     /* changes written by this process, in all files */
    bool appending;       /* the file ends at `intact_size`, ready for the next change */
    bool has_end;         /* the end block follows `intact_size` */
    bool has_warned;      /* see dump_mode.h */
};

/* Functions that return int return EXIT_OK, or the exit code of an error that they have reported on
 * stderr. */

/* Opens the file, or creates it, and finds its last intact change. */
int dump_writer_open(struct dump_writer *writer, const char *path);

/* Continues the changes in a new file, after the present one was ended. */
int dump_writer_next_file(struct dump_writer *writer, const char *path);

/* Asks the node whether its log contains the last change of the dump. */
int dump_writer_check(const struct dump_writer *writer, struct ca *ca, const struct ca_head *head);

/* Writes whole puts up to the head, or until the file has `bytes_max`. A change that does not
 * follow from the one before is refused. */
int dump_writer_write(struct dump_writer *writer, struct ca *ca, const struct ca_head *head,
                      uint64_t bytes_max);

/* Makes what was written durable. */
int dump_writer_sync(const struct dump_writer *writer);

/* Writes the end block, and makes the file durable. */
int dump_writer_end(struct dump_writer *writer);

void dump_writer_close(struct dump_writer *writer);

#endif
