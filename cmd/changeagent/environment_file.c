#include "cmd/changeagent/environment_file.h"

#include "common/err.h"
#include "common/text.h"
#include "common/utf8.h"

#define USE_CONFIG "use a configuration file, which needs no escapes"

struct parser {
    struct span text;
    size_t at;
    char *(*lookup)(const char *name);
    struct environment_finding found;
    /* The problem found in the last SYNC_ARGUMENTS assignment, if any. */
    struct environment_finding in_arguments;
    bool has_arguments;
};

/* The value of a variable, and the state needed to split it into words as systemd does. */
struct value {
    struct bytes text;
    uint8_t quote; /* the quote character that is open in the current word, or 0 */
    bool is_in_word;
    bool is_escaping; /* the last byte was a backslash that the splitting removes */
    bool was_doubled; /* the pending backslash was written as two in the file */
    /* A problem in the value that matters only if systemd splits the value into words. */
    struct environment_finding found;
};

static bool is_one_of(uint8_t byte, const char *set)
{
    return byte != 0 && strchr(set, byte) != NULL;
}

/* Returns the next byte without consuming it, or 0 at the end of the text. */
static uint8_t peek(const struct parser *parser)
{
    return parser->at < parser->text.size ? parser->text.data[parser->at] : 0;
}

static void skip(struct parser *parser, const char *set)
{
    while (is_one_of(peek(parser), set))
        parser->at++;
}

static struct span take_until(struct parser *parser, const char *set)
{
    size_t start = parser->at;
    while (peek(parser) != 0 && !is_one_of(peek(parser), set))
        parser->at++;
    return SPAN(parser->text.data + start, parser->at - start);
}

static struct span trim_end(struct span text)
{
    while (text.size > 0 && is_one_of(text.data[text.size - 1], " \t\r\n"))
        text.size--;
    return text;
}

static bool outranks(bool is_error, const struct environment_finding *found)
{
    return found->text == NULL || (is_error && !found->is_error);
}

/* Records a problem at file offset `at` in `found`, unless `found` already describes a problem that
 * is at least as severe. */
static void note(const struct parser *parser, struct environment_finding *found, size_t at,
                 bool is_error, const char *text)
{
    if (!outranks(is_error, found))
        return;
    *found = (struct environment_finding){text, 1, is_error};
    for (size_t i = 0; i < at; i++)
        found->line += parser->text.data[i] == '\n';
}

/* ---- splitting into words -------------------------------------------------------------------- */

/* Records that systemd removes the backslash before `byte`. A backslash before $ is only a warning,
 * because it was probably meant for systemd. Within double quotes, \$ is not reported at all,
 * because a shell would remove the backslash too. */
static void note_lost_backslash(const struct parser *parser, struct value *value, uint8_t byte,
                                bool was_doubled)
{
    if (byte == '$' && value->quote == '"')
        return;
    note(parser, &value->found, parser->at - 1, !was_doubled && byte != '$',
         was_doubled ? "systemd removes both backslashes from this command; write four backslashes "
                       "to get one, or " USE_CONFIG
                     : "systemd removes a backslash from this command; write four backslashes to "
                       "get one (two if the whole value is in single quotes), or " USE_CONFIG);
}

static void add_byte(const struct parser *parser, struct value *value, uint8_t byte,
                     bool was_escaped)
{
    bool is_space = is_one_of(byte, " \t\r\n");
    bytes_append(&value->text, &byte, 1);
    if (value->is_escaping) {
        if (value->quote != 0 && byte != '\\' && byte != value->quote)
            note_lost_backslash(parser, value, byte, value->was_doubled);
        if (!value->is_in_word && is_space)
            note(parser, &value->found, parser->at - 1, true,
                 "systemd turns this backslash into an argument; remove it, because a value in "
                 "quotes continues on the next line anyway");
        value->is_escaping = false;
        value->is_in_word = true;
    } else if (byte == '\\') {
        value->is_escaping = true;
        value->was_doubled = was_escaped;
    } else {
        if (value->quote == 0 ? is_one_of(byte, "'\"") : byte == value->quote)
            value->quote = value->quote == 0 ? byte : 0;
        value->is_in_word = value->quote != 0 || !is_space;
    }
}

/* ---- values ---------------------------------------------------------------------------------- */

static uint8_t take(struct parser *parser)
{
    uint8_t byte = peek(parser);
    parser->at += byte != 0;
    return byte;
}

static void read_quoted(struct parser *parser, struct value *value)
{
    size_t start = parser->at;
    uint8_t quote = take(parser), byte;
    while ((byte = take(parser)) != 0 && byte != quote) {
        bool escapes = quote == '"' && byte == '\\' && is_one_of(peek(parser), "\"\\`$\n");
        if (escapes)
            byte = take(parser);
        if (!escapes || byte != '\n')
            add_byte(parser, value, byte, escapes);
    }
    struct span rest = trim_end(SPAN(parser->text.data + start, parser->at - start));
    if (byte == 0 && memchr(rest.data, '\n', rest.size) != NULL)
        note(parser, &parser->found, start, true,
             "this quote is not closed, so systemd reads the rest of the file as the value");
}

static void read_unquoted(struct parser *parser, struct value *value)
{
    while (peek(parser) != 0 && !is_one_of(peek(parser), "\r\n")) {
        uint8_t byte = take(parser);
        bool escapes = byte == '\\';
        if (escapes && ((byte = take(parser)) == 0 || is_one_of(byte, "\r\n")))
            continue;
        if (escapes && byte != '\\' && value->quote != 0 && !value->is_escaping)
            note_lost_backslash(parser, value, byte, false);
        add_byte(parser, value, byte, escapes);
    }
}

static void read_value(struct parser *parser, struct value *value)
{
    for (skip(parser, " \t"); is_one_of(peek(parser), "'\""); skip(parser, " \t"))
        read_quoted(parser, value);
    read_unquoted(parser, value);
    if (value->quote != 0)
        note(parser, &value->found, parser->at, false,
             "a quote is not closed, so its argument extends to the end of the value");
}

/* ---- lines ----------------------------------------------------------------------------------- */

static bool is_name(struct span name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t byte = name.data[i], lower = byte | 0x20;
        if (byte != '_' && (lower < 'a' || lower > 'z') && (i == 0 || byte < '0' || byte > '9'))
            return false;
    }
    return name.size > 0;
}

static bool follows_backslash(const struct parser *parser, size_t start)
{
    return span_ends_with(trim_end(SPAN(parser->text.data, start)), SPAN_TEXT("\\"));
}

/* Returns true if the line looks like an assignment or part of an assignment. A line such as
 * [Service] does not. */
static bool has_meaning(struct span line)
{
    for (size_t i = 0; i < line.size; i++)
        if (is_one_of(line.data[i], "='\"/\\") ||
            (line.data[i] == '-' && (i == 0 || line.data[i - 1] == '-')))
            return true;
    return false;
}

static void note_dropped_line(struct parser *parser, size_t start, struct span line)
{
    const char *text = "systemd ignores this line; write NAME=value, or end the line above it with "
                       "a backslash";
    if (start == 0 && utf8_without_bom(parser->text).size < parser->text.size)
        text = "systemd ignores this line because of a byte-order mark; save the file without one";
    else if (follows_backslash(parser, start))
        text = "systemd ignores this line, because the backslash above it is followed by a space, "
               "a carriage return or an empty line; remove that, and save the file with LF";
    note(parser, &parser->found, start, has_meaning(line) || follows_backslash(parser, start),
         text);
}

static bool has_arrived(const struct parser *parser, struct span name, struct span value)
{
    char text[256];
    const char *found = span_to_string(text, sizeof text, name) ? parser->lookup(text) : NULL;
    return found != NULL && span_equal(trim_end(SPAN_TEXT(found)), trim_end(value));
}

/* Parses and checks the value of an assignment. `follows_comment` means that the previous line is a
 * comment that ends in a backslash; systemd before version 254 extends such a comment to this
 * line. */
static void read_assignment(struct parser *parser, struct span name, size_t start,
                            bool follows_comment)
{
    struct value value = {0};
    read_value(parser, &value);
    if (!utf8_is_valid(bytes_span(&value.text)))
        note(parser, &parser->found, start, true,
             "systemd ignores the file, because this value is not UTF-8; save it in that encoding");
    if (follows_comment && !has_arrived(parser, name, bytes_span(&value.text)))
        note(parser, &parser->found, start, true,
             "systemd ignores this line, because the comment above it ends in a backslash; remove "
             "that");
    if (span_is(name, "SYNC_ARGUMENTS")) {
        if (parser->has_arguments)
            note(parser, &parser->found, start, false,
                 "this line replaces the earlier SYNC_ARGUMENTS; remove one of them");
        parser->in_arguments = value.found;
        parser->has_arguments = true;
    }
    bytes_close(&value.text);
}

/* Parses and checks one line. Returns true if the line is a comment that ends in a backslash. */
static bool read_line(struct parser *parser, bool follows_comment)
{
    size_t start = parser->at;
    bool is_comment = is_one_of(peek(parser), "#;");
    struct span name = trim_end(take_until(parser, is_comment ? "\r\n" : "=\r\n"));
    if (peek(parser) == '=' && is_name(name)) {
        parser->at++;
        read_assignment(parser, name, start, follows_comment);
        return false;
    }
    (void)take_until(parser, "\r\n");
    struct span line = SPAN(parser->text.data + start, parser->at - start);
    struct span visible = utf8_without_bom(line);
    bool is_meant_as_comment = visible.size == 0 || is_one_of(visible.data[0], "#;");
    if (!is_meant_as_comment && !follows_comment)
        note_dropped_line(parser, start, line);
    return (is_comment || follows_comment) && span_ends_with(line, SPAN_TEXT("\\"));
}

struct environment_finding environment_file_check(struct span text,
                                                  char *(*lookup)(const char *name))
{
    struct parser parser = {.text = text, .lookup = lookup};
    if (text.size > 0 && memchr(text.data, 0, text.size) != NULL)
        return (struct environment_finding){
            "systemd ignores the file, because it is UTF-16 or has a zero byte; save it as UTF-8",
            1, true};
    for (bool follows_comment = false; peek(&parser) != 0;) {
        skip(&parser, " \t\r");
        follows_comment = read_line(&parser, follows_comment);
        skip(&parser, "\r");
        parser.at += peek(&parser) == '\n';
    }
    return outranks(parser.in_arguments.is_error, &parser.found) ? parser.in_arguments
                                                                 : parser.found;
}
