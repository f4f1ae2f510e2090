/* differences.h - finds the keys under a prefix that differ between two points in the log.
 *
 * Both states are read page by page in the order of the keys, so memory does not grow with the
 * number of keys. If few keys have changed, a comparison reads only those. */
#ifndef DELIVERY_DIFF_DIFFERENCES_H
#define DELIVERY_DIFF_DIFFERENCES_H

#include "client/private.h"
#include "common/json_out.h"
#include "delivery/diff/changed_keys.h"

enum difference_part {
    DIFFERENCE_DATA = 1,
    DIFFERENCE_TYPE = 2,
    DIFFERENCE_CTYPE = 4,
    DIFFERENCE_TAGS = 8,
    DIFFERENCE_HEADERS = 16,
};

enum { DIFFERENCE_PARTS = 5 };

/* One key with its row at each of the two points. A row with the id 0 stands for a local file. */
struct difference {
    struct span key;
    const struct ca_row *from, *to; /* NULL: the key is absent at that point */
    /* The DIFFERENCE_ bits of the parts that differ; only DIFFERENCE_DATA if one row is NULL. */
    unsigned parts;
    /* True if the key is already private and will stay private, even though the row `to` lacks the
     * header that marks a value as private. */
    bool keeps_mark;
    bool may_be_private; /* the key is new, and may be a private file that was moved */
};

struct differences_side {
    struct ca_point point;
    struct ca_page *page;
    uint32_t next;          /* index of the next row in `page` */
    bool has_asked;         /* true once the key has been read; used only if `is_key` is set */
    struct ca_page *values; /* for differences_load */
    uint32_t next_value;
};

/* The caller sets the first six members, `from.point` and `to.point`, and zeroes the rest. */
struct differences {
    struct ca *ca;
    const char *prefix;
    bool is_key;         /* treat `prefix` as a single key instead of a prefix */
    const char *after;   /* if not NULL, compare only the keys that sort after this key */
    enum scan_form form; /* for differences_peek */
    bool needs_markers;  /* a comparison must return each marker (prefix_marker.h) */
    struct differences_side from, to;
    bool has_begun; /* the comparison has chosen what to read */
    /* True if it skips an unchanged key other than a lock, and false if there is no such key. */
    bool has_unchanged_key;
    struct changed_keys own;
    struct changed_keys *only;              /* unless it is NULL, all other keys are skipped */
    bool has_looked_ahead, deletes_private; /* see differences_check_move */
};

/* Returns the parts in which two rows differ. One row may be NULL. The headers that mark a rollback
 * and hold its message are ignored, because they describe the put and not the value. */
unsigned differences_compare(const struct ca_row *from, const struct ca_row *to);

/* Like differences_compare, but also ignores the header `ignored`, which may be NULL. */
unsigned differences_compare_except(const struct ca_row *from, const struct ca_row *to,
                                    const char *ignored);

/* Sets `*row` to the next row of one side without consuming it, or to NULL after the last row. The
 * row is borrowed until the caller has incremented `side->next` and calls again. Returns an error
 * of ca_scan_at. */
enum ca_code differences_peek(const struct differences *differences, struct differences_side *side,
                              const struct ca_row **row);

/* Replaces `*row`, which differences_peek has just returned for `from`, with one that has its
 * value. That row is borrowed until the next call. The same request fetches the following rows for
 * which `is_needed` returns true; that may be NULL. Returns an error of ca_scan_at. */
enum ca_code differences_load(struct differences *differences,
                              bool (*is_needed)(const void *owner, const struct ca_row *row),
                              const void *owner, const struct ca_row **row);

/* Sets `*point` to the newest change. If `ca` uses linearizable reads, the point includes every
 * write that the cluster has acknowledged. */
enum ca_code differences_find_head(struct ca *ca, struct ca_point *point);

/* Returns the next difference, which is borrowed until the next call. Returns CA_AGAIN after the
 * last one, or an error of ca_scan_at. */
enum ca_code differences_next(struct differences *differences, struct difference *difference);

/* Like differences_next, but may also return keys that do not differ, without a large value, and
 * does not call differences_check_move, so that the caller can limit its work. */
enum ca_code differences_next_key(struct differences *differences, struct difference *difference);

/* Sets `may_be_private` for an added key if any private key is deleted, because the private file
 * may have been moved to the added key. Call this function for each difference. At the first added
 * key, the function may scan the remaining keys under the prefix for deletions. Returns an error of
 * ca_scan_at. */
enum ca_code differences_check_move(struct differences *differences, struct difference *difference);
void differences_close(struct differences *differences);

/* Returns the name of the enum difference_part whose value is 1 << bit. */
const char *difference_part_name(unsigned bit);

/* Writes the names of the parts that differ as the array `differs`. */
void difference_write_parts(const struct difference *difference, struct json_out *json);

/* Returns the data of a row, or an empty span for NULL. */
struct span difference_data(const struct ca_row *row);

/* Returns true if the key is private on either side. */
bool difference_is_private(const struct difference *difference);

/* Returns true if the key is or may be private, or if the data on either side contains a
 * cryptographic private key. The diff of a secret must not be shown unless the user asks for it. */
bool difference_is_secret(const struct difference *difference);

/* Returns true if a database owns the key: its relay wrote the row `from`, or `to` if the key is
 * absent. */
bool difference_is_relayed(const struct difference *difference);

/* Appends the hunks of a unified diff of the data. Returns false if the data differs and is not
 * text. */
bool difference_hunks(const struct difference *difference, struct bytes *hunks);

#endif
