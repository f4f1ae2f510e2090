#include "delivery/sync/output_summary.h"

#include <ctype.h>
#include <strings.h>

enum { LINE_BYTES_MAX = 8192, KEPT_BYTES_MAX = 1000, SHORT_BYTES_MAX = 160 };

static const char *const error_words[] = {"error",   "failed", "failure", "fail",  "fatal", "emerg",
                                          "invalid", "cannot", "denied",  "alert", "panic", NULL};
static const char *const harmless_words[] = {"warn", "warning", "notice", "success", NULL};

/* Path characters count as part of a word, so that logs/error.log does not match "error". */
static bool is_word_byte(uint8_t byte)
{
    return isalnum(byte) || byte == '/' || byte == '.' || byte == '_' || byte == '-';
}

static bool is_one_of(struct span word, const char *const words[])
{
    while (span_ends_with(word, SPAN_TEXT(".")))
        word.size--;
    for (size_t i = 0; words[i] != NULL; i++)
        if (strlen(words[i]) == word.size &&
            strncasecmp(words[i], (const char *)word.data, word.size) == 0)
            return true;
    return false;
}

/* Classifies a line by the first of its words that is listed in `error_words` or `harmless_words`.
 * For example, "warning: the lookup failed" is not an error. */
static bool looks_like_error(struct span line)
{
    for (size_t begin = 0, end = 0; end <= line.size; end++) {
        if (end < line.size && is_word_byte(line.data[end]))
            continue;
        struct span word = SPAN(line.data + begin, end - begin);
        if (is_one_of(word, harmless_words))
            return false;
        if (is_one_of(word, error_words))
            return true;
        begin = end + 1;
    }
    return false;
}

/* If `text` begins with one of the directory paths in `summary->hidden`, returns the length of that
 * path. Otherwise returns 0. */
static size_t hidden_size(const struct output_summary *summary, struct span text)
{
    for (size_t i = 0; i < COUNT_OF(summary->hidden); i++)
        if (summary->hidden[i].size > 0 && span_starts_with(text, summary->hidden[i]))
            return summary->hidden[i].size;
    return 0;
}

/* Appends the current line to `kept`, removing the `hidden` directories from paths and collapsing
 * whitespace. */
static void keep_line(struct output_summary *summary)
{
    size_t begin = summary->kept.size;
    bool has_gap = false;
    for (struct span rest = bytes_span(&summary->line); rest.size > 0;) {
        bool is_hidden = hidden_size(summary, rest) > 0;
        size_t size = is_hidden ? hidden_size(summary, rest) : 1;
        if (!is_hidden && rest.data[0] > ' ') {
            bytes_append(&summary->kept, " ", has_gap && summary->kept.size > begin);
            bytes_append(&summary->kept, rest.data, 1);
        }
        if (!is_hidden)
            has_gap = rest.data[0] <= ' ';
        rest = SPAN(rest.data + size, rest.size - size);
    }
    bytes_append(&summary->kept, "\n", summary->kept.size > begin);
}

static void drop_start(struct bytes *text, size_t size)
{
    if (size > 0)
        memmove(text->data, text->data + size, text->size - size);
    text->size -= size;
}

/* Drops lines from the start until the rest fits, or is a single line. */
static void keep_last_lines(struct bytes *text, size_t bytes_max)
{
    size_t begin = 0;
    for (size_t i = 0; i + 1 < text->size && text->size - begin > bytes_max; i++)
        if (text->data[i] == '\n')
            begin = i + 1;
    drop_start(text, begin);
}

static void end_line(struct output_summary *summary)
{
    struct span line = bytes_span(&summary->line), watched = summary->watched;
    if (line.size == 0)
        return;
    if (watched.size > 0 && memmem(line.data, line.size, watched.data, watched.size) != NULL)
        summary->names_watched = true;
    if (!summary->has_error) {
        keep_last_lines(&summary->kept, KEPT_BYTES_MAX);
        summary->error_at = summary->kept.size;
        summary->has_error = looks_like_error(line);
    }
    if (summary->kept.size - summary->error_at < KEPT_BYTES_MAX)
        keep_line(summary);
    bytes_clear(&summary->line);
}

void output_summary_add(struct output_summary *summary, struct span output)
{
    for (size_t i = 0; i < output.size; i++) {
        if (output.data[i] == '\n')
            end_line(summary);
        else if (summary->line.size < LINE_BYTES_MAX)
            bytes_append(&summary->line, output.data + i, 1);
    }
}

const char *output_summary_finish(struct output_summary *summary)
{
    struct bytes *kept = &summary->kept;
    end_line(summary);
    if (!summary->has_error)
        keep_last_lines(kept, SHORT_BYTES_MAX);
    else if (kept->size > SHORT_BYTES_MAX)
        drop_start(kept, summary->error_at);
    for (size_t i = 0; i < kept->size; i++)
        if (kept->data[i] == '\n')
            kept->data[i] = i + 1 < kept->size ? ' ' : '\0';
    return kept->size > 0 ? (const char *)kept->data : "";
}

void output_summary_close(struct output_summary *summary)
{
    bytes_close(&summary->line);
    bytes_close(&summary->kept);
}
