#include "protocol/log/cursor.h"

#include "common/text.h"

enum { CLUSTER_HEX = 32, HISTORY_HEX = 16, HASH_HEX = 64 };

/* Without snprintf, because the reply to every write has a cursor. */
size_t cursor_print(const struct cursor *cursor, char text[CURSOR_TEXT_MAX])
{
    uint8_t history[8];
    size_t at = 4;
    memcpy(text, "ca1.", at);
    hex_encode(cursor->cluster, sizeof cursor->cluster, text + at);
    at += CLUSTER_HEX;
    text[at++] = '.';
    for (size_t i = 0; i < sizeof history; i++)
        history[i] = (uint8_t)(cursor->history >> 8 * (sizeof history - 1 - i));
    hex_encode(history, sizeof history, text + at);
    at += HISTORY_HEX;
    text[at++] = '.';
    at += format_u64(cursor->id, text + at);
    text[at++] = '.';
    hex_encode(cursor->hash, sizeof cursor->hash, text + at);
    return at + HASH_HEX;
}

/* Reads 2 * size hex digits, and the byte `end` behind them; 0: the end of the text. */
static bool take_hex(struct span *rest, size_t size, uint8_t *out, char end)
{
    size_t need = 2 * size + (end != 0);
    if (rest->size < need || (end == 0 && rest->size != need))
        return false;
    if (!hex_decode_lowercase(SPAN(rest->data, 2 * size), out, size))
        return false;
    if (end != 0 && rest->data[2 * size] != (uint8_t)end)
        return false;
    *rest = SPAN(rest->data + need, rest->size - need);
    return true;
}

static bool take_number(struct span *rest, uint64_t *number)
{
    const uint8_t *dot = memchr(rest->data, '.', rest->size);
    size_t size = dot != NULL ? (size_t)(dot - rest->data) : 0;
    if (!parse_u64(SPAN(rest->data, size), number))
        return false;
    *rest = SPAN(rest->data + size + 1, rest->size - size - 1);
    return true;
}

static uint64_t history_of(const uint8_t bytes[8])
{
    uint64_t history = 0;
    for (size_t i = 0; i < 8; i++)
        history = history << 8 | bytes[i];
    return history;
}

bool cursor_parse_history(struct span text, uint64_t *history)
{
    uint8_t bytes[8];
    if (!take_hex(&text, sizeof bytes, bytes, 0))
        return false;
    *history = history_of(bytes);
    return true;
}

enum err cursor_parse(struct span text, struct cursor *cursor)
{
    uint8_t history[8];
    if (text.size < 4 || memcmp(text.data, "ca1.", 4) != 0)
        return ERR_BAD_REQUEST;
    struct span rest = SPAN(text.data + 4, text.size - 4);
    if (!take_hex(&rest, sizeof cursor->cluster, cursor->cluster, '.') ||
        !take_hex(&rest, sizeof history, history, '.') || !take_number(&rest, &cursor->id) ||
        !take_hex(&rest, sizeof cursor->hash, cursor->hash, 0))
        return ERR_BAD_REQUEST;
    cursor->history = history_of(history);
    return ERR_NONE;
}
