/* print_test.c - whatever text comes from a server, a terminal gets text, and JSON can be read. */
#include "cmd/changeagent/print.h"

#include "common/bytes.h"
#include "common/utf8.h"
#include "tests/kit/test.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define BYTES(text) ((struct ca_bytes){text, strlen(text)})

/* What a test prints between capture_begin and capture_end. */
static struct capture {
    FILE *before;
    char *text;
    size_t size;
} capture;

static void capture_begin(void)
{
    free(capture.text);
    capture = (struct capture){.before = stdout};
    stdout = open_memstream(&capture.text, &capture.size);
}

static const char *capture_end(void)
{
    CHECK(print_flush());
    fclose(stdout);
    stdout = capture.before;
    return capture.text;
}

static bool has_control(const char *text)
{
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++)
        if ((*at < ' ' && *at != '\n') || *at == 0x7f || (*at == 0xc2 && at[1] < 0xa0))
            return true;
    return false;
}

static const char *print_one_row(const struct ca_row *row, enum output output)
{
    capture_begin();
    print_row(row, output);
    return capture_end();
}

static const struct ca_bytes hash = {"01234567890123456789012345678901", 32};

TEST(no_control_character_reaches_a_terminal)
{
    static const char text[] = "status \xc2\x90$q\"p\xc2\x9c \x1b[31m\x7f and \xc2\x85 next line";
    struct ca_bytes tags[] = {BYTES(text)};
    struct ca_row row = {.id = 1,
                         .has_key = true,
                         .key = BYTES(text),
                         .ctype = BYTES(text),
                         .data = BYTES(text),
                         .tags = tags,
                         .tag_count = 1,
                         .hash = hash};
    for (enum output output = OUTPUT_TABLE; output <= OUTPUT_NDJSON; output++)
        CHECK(!has_control(print_one_row(&row, output)));
    CHECK(strstr(capture.text, "\\u0090$q\\\"p\\u009c \\u001b[31m\\u007f and \\u0085") != NULL);
}

TEST(a_followed_change_has_the_cursor_behind_it)
{
    struct ca_row row = {.id = 1, .hash = hash};
    capture_begin();
    print_followed(&row, "ca1.x", OUTPUT_NDJSON);
    CHECK(strstr(capture_end(), "\"cursor\":\"ca1.x\"}") != NULL);
    CHECK(strstr(print_one_row(&row, OUTPUT_NDJSON), "cursor") == NULL);
}

TEST(the_newline_of_echo_is_not_shown)
{
    struct ca_row row = {.id = 1, .data = BYTES("on\n"), .hash = hash};
    CHECK(strstr(print_one_row(&row, OUTPUT_TABLE), "  on\n") != NULL);
    row.data = BYTES("on\n\n");
    CHECK(strstr(print_one_row(&row, OUTPUT_TABLE), "  on.\n") != NULL);
    CHECK(strstr(print_one_row(&row, OUTPUT_NDJSON), "\"on\\n\\n\"") != NULL);
}

TEST(a_table_cuts_no_character_in_half)
{
    static const char greek[] = "Η κατάσταση του κόμβου άλλαξε από ενεργός σε ανενεργός";
    char text[sizeof greek + 4] = "";
    for (size_t before = 0; before < 4; before++) {
        snprintf(text, sizeof text, "%.*s%s", (int)before, "xxx", greek);
        struct ca_row row = {.id = 1, .data = BYTES(text), .hash = hash};
        const char *line = print_one_row(&row, OUTPUT_TABLE);
        CHECK(utf8_is_valid(SPAN_TEXT(line)) && strstr(line, "bytes)") != NULL);
    }
    struct ca_row row = {.id = 1, .data = {"a\xff\xce", 3}, .hash = hash};
    CHECK(strstr(print_one_row(&row, OUTPUT_TABLE), "  a..\n") != NULL);
}

TEST(a_tag_with_a_comma_does_not_look_like_two)
{
    struct ca_bytes one[] = {BYTES("a,b")}, two[] = {BYTES("a"), BYTES("b")},
                    quotes[] = {BYTES("\"a"), BYTES("b\"")};
    struct ca_row row = {.id = 1, .tags = one, .tag_count = 1, .hash = hash};
    CHECK(strstr(print_one_row(&row, OUTPUT_TABLE), "  \"a,b\"\n") != NULL);
    row.tags = two;
    row.tag_count = 2;
    CHECK(strstr(print_one_row(&row, OUTPUT_TABLE), "  a,b\n") != NULL);
    row.tags = quotes;
    CHECK(strstr(print_one_row(&row, OUTPUT_TABLE), "  \"\"\"a\",\"b\"\"\"\n") != NULL);
}

TEST(names_of_nodes_are_text_too)
{
    struct ca_status status = {
        .name = "n\x1b[2J\xc2\x9b", .role = "lea\x07", .waits_for = "a\x1b]0;x"};
    struct ca_members members = {
        .count = 1,
        .at = {{.name = "n\x1b[2J\xc2\x9b", .node = "\xc2\x9b", .peer = "\x1b"}},
        .waits_for = "for \x1b[2J"};
    for (enum output output = OUTPUT_TABLE; output <= OUTPUT_NDJSON; output++) {
        capture_begin();
        print_status("tcp://\x1b", &status, output, false);
        print_statuses_end(output, false);
        print_members(&members, output);
        CHECK(!has_control(capture_end()));
    }
}

TEST(a_name_that_is_not_utf_8_hides_nothing_else)
{
    struct ca_status status = {.name = "caf\xe9", .role = "leader", .last_id = 7};
    capture_begin();
    print_status("tcp://127.0.0.1:1", &status, OUTPUT_NDJSON, false);
    CHECK(strstr(capture_end(), "\"role\":\"leader\"") != NULL &&
          strstr(capture.text, "\"last_id\":7,") != NULL);
    CHECK(utf8_is_valid(SPAN_TEXT(capture.text)));
}

TEST(an_incarnation_above_2_to_63_is_no_negative_number)
{
    struct ca_members members = {.count = 1,
                                 .at = {{.node = "a", .incarnation = 18446744073709551615u}}};
    capture_begin();
    print_members(&members, OUTPUT_NDJSON);
    CHECK(strstr(capture_end(), "\"incarnation\":18446744073709551615,"
                                "\"incarnation_text\":\"18446744073709551615\"") != NULL);
}

TEST(a_silent_member_is_marked_as_down)
{
    struct ca_members members = {.count = 2,
                                 .at = {{.name = "n1", .has_progress = true, .silent_ms = 100},
                                        {.name = "n2", .has_progress = true, .silent_ms = 9000}}};
    capture_begin();
    print_members(&members, OUTPUT_TABLE);
    const char *table = capture_end();
    CHECK(strstr(table, "n2") != NULL && strstr(table, "down") > strstr(table, "n2"));
}

TEST_MAIN()
