#include "protocol/log/former_members.h"

#include "common/file.h"
#include "common/log.h"
#include "common/text.h"
#include "protocol/log/cursor.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

/* The first line of the file has the history id. Each further line has the fields of one struct
 * former_member, separated by spaces. All fields except the endpoint are in hex. */
enum { LINE_BYTES_MAX = 3 * 17 + 2 * MEMBERS_KEY_SIZE + 1 + MEMBERS_ENDPOINT_MAX + 1 };

static const char file_name[] = "identity/former-members";

static struct span take_word(struct span *rest)
{
    const uint8_t *space = rest->size > 0 ? memchr(rest->data, ' ', rest->size) : NULL;
    if (space == NULL)
        return (struct span){0};
    struct span word = SPAN(rest->data, (size_t)(space - rest->data));
    *rest = SPAN(space + 1, rest->size - word.size - 1);
    return word;
}

static bool parse_member(struct span line, struct former_member *member)
{
    return cursor_parse_history(take_word(&line), &member->history) &&
           cursor_parse_history(take_word(&line), &member->successor) &&
           cursor_parse_history(take_word(&line), &member->incarnation) &&
           hex_decode(take_word(&line), member->key, sizeof member->key) && line.size > 0 &&
           span_to_string(member->endpoint, sizeof member->endpoint, line);
}

void former_members_add(struct former_members *list, const struct former_member *member)
{
    if (list->count == FORMER_MEMBERS_MAX)
        memmove(&list->at[0], &list->at[1], --list->count * sizeof *list->at);
    list->at[list->count++] = *member;
}

void former_members_read(struct former_members *list, const char *data_dir)
{
    char path[PATH_MAX], text[(FORMER_MEMBERS_MAX + 1) * LINE_BYTES_MAX];
    struct former_member member = {0};
    *list = (struct former_members){0};
    ssize_t size =
        file_read_start(path_join(path, sizeof path, data_dir, file_name), text, sizeof text);
    struct span rest = SPAN(text, size > 0 ? (size_t)size : 0);
    if (rest.size == 0 || !cursor_parse_history(span_take_line(&rest), &list->history))
        return;
    while (rest.size > 0)
        if (parse_member(span_take_line(&rest), &member))
            former_members_add(list, &member);
}

enum err former_members_write(const struct former_members *list, const char *data_dir)
{
    SCOPED(bytes) text = {0};
    char path[PATH_MAX], line[LINE_BYTES_MAX], key[2 * MEMBERS_KEY_SIZE + 1];
    snprintf(line, sizeof line, "%016" PRIx64 "\n", list->history);
    bytes_append_span(&text, SPAN_TEXT(line));
    for (uint32_t i = 0; i < list->count; i++) {
        const struct former_member *member = &list->at[i];
        hex_encode(member->key, sizeof member->key, key);
        snprintf(line, sizeof line, "%016" PRIx64 " %016" PRIx64 " %016" PRIx64 " %s %s\n",
                 member->history, member->successor, member->incarnation, key, member->endpoint);
        bytes_append_span(&text, SPAN_TEXT(line));
    }
    path_join(path, sizeof path, data_dir, file_name);
    enum err err = file_replace(path, bytes_span(&text), 0600, 0);
    if (err != ERR_NONE)
        log_error("file_not_written", kv_text("path", path), kv_text("text", strerror(errno)));
    return err;
}
