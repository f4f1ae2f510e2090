/* unified_diff.c - the greedy algorithm of E. Myers, "An O(ND) Difference Algorithm and Its
 * Variations", section 3. */
#include "delivery/diff/unified_diff.h"

#include "common/err.h"

#include <stdio.h>

enum { CONTEXT = 3, EDITS_MAX = 2048, WORK_MAX = 20 * 1000 * 1000, BYTES_PER_WORK = 64 };

struct lines {
    struct span *at; /* each line includes its newline; the last line may have none */
    bool *changed;   /* one flag per line, followed by a false sentinel */
    long count;
};

static void lines_open(struct lines *lines, struct span text)
{
    size_t capacity = 1;
    for (size_t i = 0; i < text.size; i++)
        capacity += text.data[i] == '\n';
    lines->at = bytes_zeroed(capacity, sizeof *lines->at);
    lines->changed = bytes_zeroed(capacity + 1, sizeof *lines->changed);
    while (text.size > 0) {
        const uint8_t *end = memchr(text.data, '\n', text.size);
        size_t size = end != NULL ? (size_t)(end - text.data) + 1 : text.size;
        lines->at[lines->count++] = SPAN(text.data, size);
        text = SPAN(text.data + size, text.size - size);
    }
}

static void lines_close(struct lines *lines)
{
    bytes_free(lines->at);
    bytes_free(lines->changed);
}

/* ---- finding the changed lines --------------------------------------------------------------- */

/* Returns one row of the triangular table in `trace`. Row d has d + 1 cells. Cell i is the furthest
 * x that d edits reach on the diagonal x - y = 2 * i - d. */
static int32_t *row_of(const struct bytes *trace, long edits)
{
    return (int32_t *)(void *)trace->data + edits * (edits + 1) / 2;
}

static bool is_insertion(const struct bytes *trace, long edits, long cell)
{
    const int32_t *above = row_of(trace, edits - 1);
    return cell == 0 || (cell < edits && above[cell - 1] < above[cell]);
}

static void mark_path(const struct bytes *trace, long edits, long cell, const struct lines *from,
                      const struct lines *to)
{
    for (; edits > 0; edits--) {
        bool inserts = is_insertion(trace, edits, cell);
        cell -= !inserts;
        long x = row_of(trace, edits - 1)[cell], y = x - (2 * cell - (edits - 1));
        if (inserts)
            to->changed[y] = true;
        else
            from->changed[x] = true;
    }
}

static long start_of(const struct bytes *trace, long edits, long cell)
{
    if (edits == 0)
        return 0;
    const int32_t *above = row_of(trace, edits - 1);
    return is_insertion(trace, edits, cell) ? above[cell] : above[cell - 1] + 1;
}

/* Marks the changed lines of a shortest edit script. Returns false if the search exceeds EDITS_MAX
 * or WORK_MAX. */
static bool mark_fewest(const struct lines *from, const struct lines *to)
{
    SCOPED(bytes) trace = {0};
    size_t work = 0;
    for (long edits = 0; edits <= EDITS_MAX; edits++) {
        size_t row_size = (size_t)(edits + 1) * sizeof(int32_t);
        bytes_reserve(&trace, row_size);
        trace.size += row_size;
        for (long cell = 0; cell <= edits; cell++) {
            long x = start_of(&trace, edits, cell), y = x - (2 * cell - edits);
            for (; x < from->count && y < to->count; x++, y++) {
                work += 1 + from->at[x].size / BYTES_PER_WORK;
                if (!span_equal(from->at[x], to->at[y]))
                    break;
            }
            row_of(&trace, edits)[cell] = (int32_t)x;
            if (x >= from->count && y >= to->count) {
                mark_path(&trace, edits, cell, from, to);
                return true;
            }
            if (work > WORK_MAX)
                return false;
        }
    }
    return false;
}

static struct lines without_first(struct lines lines)
{
    return (struct lines){lines.at + 1, lines.changed + 1, lines.count - 1};
}

static void mark_changes(struct lines from, struct lines to)
{
    while (from.count > 0 && to.count > 0 && span_equal(from.at[0], to.at[0])) {
        from = without_first(from);
        to = without_first(to);
    }
    while (from.count > 0 && to.count > 0 &&
           span_equal(from.at[from.count - 1], to.at[to.count - 1])) {
        from.count--;
        to.count--;
    }
    if (from.count > 0 && to.count > 0 && mark_fewest(&from, &to))
        return;
    memset(from.changed, true, (size_t)from.count);
    memset(to.changed, true, (size_t)to.count);
}

/* ---- writing hunks --------------------------------------------------------------------------- */

struct position {
    long from, to;
};

static struct position moved(struct position at, long lines)
{
    return (struct position){at.from + lines, at.to + lines};
}

static long count_unchanged(const struct lines *from, const struct lines *to, struct position at)
{
    long count = 0;
    while (at.from + count < from->count && !from->changed[at.from + count] &&
           !to->changed[at.to + count])
        count++;
    return count;
}

static bool is_change(const struct lines *from, const struct lines *to, struct position at)
{
    return from->changed[at.from] || to->changed[at.to];
}

/* Returns the end of the hunk that contains the change at `at`. Changes whose context lines would
 * touch or overlap are merged into one hunk. */
static struct position find_hunk_end(const struct lines *from, const struct lines *to,
                                     struct position at)
{
    for (;;) {
        while (from->changed[at.from])
            at.from++;
        while (to->changed[at.to])
            at.to++;
        long gap = count_unchanged(from, to, at);
        if (gap > 2L * CONTEXT || !is_change(from, to, moved(at, gap)))
            return moved(at, gap < CONTEXT ? gap : CONTEXT);
        at = moved(at, gap);
    }
}

static void write_range(struct bytes *out, const char *mark, long begin, long end)
{
    char text[64];
    if (end - begin == 1)
        snprintf(text, sizeof text, "%s%ld", mark, end);
    else
        snprintf(text, sizeof text, "%s%ld,%ld", mark, begin + (end > begin), end - begin);
    bytes_append_span(out, SPAN_TEXT(text));
}

static void write_line(struct bytes *out, char mark, struct span line)
{
    bytes_append(out, &mark, 1);
    bytes_append_span(out, line);
    if (line.size > 0 && line.data[line.size - 1] != '\n')
        bytes_append_span(out, SPAN_TEXT("\n\\ No newline at end of file\n"));
}

static void write_hunk(const struct lines *from, const struct lines *to, struct position at,
                       struct position end, struct bytes *out)
{
    write_range(out, "@@ -", at.from, end.from);
    write_range(out, " +", at.to, end.to);
    bytes_append_span(out, SPAN_TEXT(" @@\n"));
    while (at.from < end.from || at.to < end.to) {
        if (from->changed[at.from]) {
            write_line(out, '-', from->at[at.from++]);
        } else if (to->changed[at.to]) {
            write_line(out, '+', to->at[at.to++]);
        } else {
            write_line(out, ' ', from->at[at.from]);
            at = moved(at, 1);
        }
    }
}

void unified_diff(struct span from, struct span to, struct bytes *hunks)
{
    SCOPED(lines) before = {0};
    SCOPED(lines) after = {0};
    lines_open(&before, from);
    lines_open(&after, to);
    mark_changes(before, after);
    for (struct position at = {0};;) {
        long gap = count_unchanged(&before, &after, at);
        struct position change = moved(at, gap);
        if (!is_change(&before, &after, change))
            return;
        at = find_hunk_end(&before, &after, change);
        write_hunk(&before, &after, moved(change, gap < CONTEXT ? -gap : -CONTEXT), at, hunks);
    }
}
