/* salvage_state_test.c - what salvage takes from state.db, where the log was cut. */
#include "api/core/inherited_body.h"
#include "common/log.h"
#include "common/service.h"
#include "protocol/wire.h"
#include "tests/kit/node_kit.h"
#include "tests/kit/test.h"
#include "storage/offline/salvage.h"

/* What the tool gives of a directory; freed by the caller. */
static char *salvage_of(const char *path, int *code)
{
    char *text;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    *code = salvage_path(path, &dump_format_lines, out);
    CHECK(fclose(out) == 0);
    return text;
}

/* Retention removes the file of a part. */
static void cut_part(struct node *node, uint32_t part)
{
    char name[160];
    segment_free(node->files[part]);
    node->files[part] = NULL;
    snprintf(name, sizeof name, "%s-wal", node->paths[part]);
    CHECK(unlink(name) == 0);
    CHECK(unlink(node->paths[part]) == 0);
}

/* The log begins right behind what the state has, so apply would go on from it. */
TEST(a_damaged_state_is_left_as_it_is)
{
    struct node node;
    char name[160];
    int code;
    node_open(&node, 2); /* the first part is written, the second is not */
    CHECK(store_run(&node.state.store, "UPDATE outcomes SET ts = ts + 1 WHERE 7 >= first") == 0);
    cut_part(&node, 0);
    char *text = salvage_of(node.directory, &code);
    CHECK(code == EXIT_CORRUPTION);
    CHECK(strstr(text, "data ") != NULL);
    snprintf(name, sizeof name, "%s.doubted", node.state_path);
    CHECK(access(name, F_OK) != 0);
    free(text);
    node_close(&node);
}

enum { KEYS = 40, LARGE = 20000, LINES_MAX = 400 };

/* Each key once, then every fourth one again in the next file; the third value is spread over
 * pages. */
static void write_keys(struct node *node)
{
    static char value[LARGE + 1];
    char name[16];
    node_open(node, 1);
    for (uint32_t i = 0; i < KEYS; i++) {
        snprintf(name, sizeof name, "key/%02u", i);
        snprintf(value, sizeof value, "the first value of %u", i);
        if (i == 2)
            memset(value, 'v', LARGE);
        take(node, kit_put_key(&node->kit, name, value), 0);
    }
    begin_part(node, 1);
    for (uint32_t i = 0; i < KEYS; i += 4) {
        snprintf(name, sizeof name, "key/%02u", i);
        take(node, kit_put_key(&node->kit, name, "the second value"), 1);
    }
    write_state(node);
}

/* Breaks a text into lines; each is closed by a zero. */
static uint32_t lines_of(char *text, const char *lines[LINES_MAX])
{
    uint32_t count = 0;
    for (char *at = text, *end; (end = strchr(at, '\n')) != NULL; at = end + 1) {
        *end = '\0';
        CHECK(count < LINES_MAX);
        lines[count++] = at;
    }
    return count;
}

/* All of `part` is in `whole`, in the same order, each once. Behind a gap the hash may be unknown;
 * it is the last that a line has. */
static void expect_of(const char *const *part, uint32_t count, const char *const *whole,
                      uint32_t whole_count)
{
    for (uint32_t i = 0, at = 0; i < count; i++, at++) {
        while (at < whole_count && strncmp(part[i], whole[at], strlen(part[i]) - 1) != 0)
            at++;
        if (at == whole_count)
            fail_msg("not of the log, or not in its order: %.100s", part[i]);
    }
}

/* The log below was cut, and the newest change of a key is the only copy. */
TEST(what_only_the_collection_has_is_given_back)
{
    struct node node;
    const char *whole[LINES_MAX], *part[LINES_MAX];
    int code;
    write_keys(&node);
    char *all = salvage_of(node.directory, &code);
    CHECK(code == EXIT_DONE);
    uint32_t whole_count = lines_of(all, whole);
    cut_part(&node, 0);
    char *text = salvage_of(node.directory, &code);
    uint32_t count = lines_of(text, part);
    CHECK(code == EXIT_CORRUPTION); /* the others are gone */
    expect_of(part, count, whole, whole_count);
    CHECK(count == KEYS);
    CHECK(strstr(part[0], "\"key\":\"key/01\"") != NULL);
    CHECK(strstr(part[0], "\"hash\":\"") != NULL);
    CHECK(strstr(part[1], "vvvvvvvv") != NULL);
    CHECK(strstr(part[KEYS - 1], "the second value") != NULL);
    free(text);
    free(all);
    node_close(&node);
}

/* Logs a copy of one deletion, as the api proposes it after it found these tags. */
static void take_deletion(struct node *node, const struct texts *found)
{
    SCOPED(bytes) sent = {0}, body = {0};
    SCOPED(key_tags) known = {0};
    const struct change change = {.has_key = true, .removes = true, .key = SPAN_TEXT("lamp")};
    change_body_begin(&sent, 1);
    change_body_add(&sent, &change);
    key_tags_set(&known, change.key, found);
    CHECK(inherited_body_encode(bytes_span(&sent), false, &(struct inheritance){0}, &known, &body));
    take(node, kit_raw(&node->kit, 90003, node->kit.ts, bytes_span(&body)), 1);
}

TEST(of_a_deletion_the_copy_that_took_effect_is_given_back)
{
    struct node node;
    SCOPED(bytes) level = {0}, body = {0};
    const struct change change = {
        .has_key = true, .key = SPAN_TEXT("lamp"), .tags = {.count = 1, .at = {SPAN_TEXT("t")}}};
    int code;
    write_keys(&node);
    wire_pack_map(&level, 1);
    wire_pack_counter(&level, "cluster.feature_level", SETTINGS_LEVEL_INHERITANCE);
    struct entry entry = {.kind = ENTRY_SETTINGS, .born = node.kit.ts, .body = bytes_span(&level)};
    kit_txid(90001, entry.txid);
    take(&node, kit_append(&node.kit, &entry), 1);
    change_body_begin(&body, 1);
    change_body_add(&body, &change);
    take(&node, kit_raw(&node.kit, 90002, node.kit.ts, bytes_span(&body)), 1);
    take_deletion(&node, &(struct texts){0});
    take_deletion(&node, &change.tags);
    write_state(&node);
    cut_part(&node, 0);
    char *text = salvage_of(node.directory, &code);
    const char *lines[LINES_MAX];
    uint32_t count = lines_of(text, lines);
    CHECK(count == KEYS + 2);
    CHECK(strstr(lines[count - 1], "\"delete\":true") != NULL);
    CHECK(strstr(lines[count - 1], "\"tags\":[\"t\"]") != NULL);
    free(text);
    node_close(&node);
}

/* Nothing says which ids the log has: what it gives without one is not given again with it. */
TEST(what_has_no_place_is_given_once)
{
    struct node node;
    const char *lines[LINES_MAX];
    int code;
    write_keys(&node);
    cut_part(&node, 0);
    CHECK(store_run(&node.state.store, "UPDATE mark SET crc = crc + 1") == ERR_NONE);
    char *text = salvage_of(node.directory, &code);
    CHECK(code == EXIT_CORRUPTION);
    CHECK(lines_of(text, lines) == KEYS);
    CHECK(strncmp(lines[0], "{\"ts\":", 6) == 0);
    CHECK(strstr(lines[KEYS - 1], "\"key\":\"key/39\"") != NULL);
    free(text);
    node_close(&node);
}

/* Cut off anywhere, on its own: what is whole in it. */
TEST(a_state_cut_off_gives_what_is_whole)
{
    struct node node;
    const char *whole[LINES_MAX], *part[LINES_MAX];
    char wal[160];
    int code;
    write_keys(&node);
    char *all = salvage_of(node.directory, &code);
    uint32_t whole_count = lines_of(all, whole), before = KEYS, least = KEYS;
    CHECK(store_checkpoint(&node.state.store) == ERR_NONE);
    state_close(&node.state);
    snprintf(wal, sizeof wal, "%s-wal", node.state_path);
    CHECK(unlink(wal) == 0);
    for (off_t size = 4096 * 24; size >= 0; size -= 3000) {
        if (truncate(node.state_path, size) != 0)
            fail();
        char *text = salvage_of(node.state_path, &code);
        uint32_t count = lines_of(text, part);
        CHECK(code == EXIT_CORRUPTION);
        expect_of(part, count, whole, whole_count);
        CHECK(count <= before);
        before = count;
        least = count > 0 ? count : least;
        free(text);
    }
    CHECK(before == 0 && least < KEYS);
    free(all);
    node_close(&node);
}

int main(void)
{
    log_open("salvage-test", LOG_ERROR);
    return tests_run(NULL, NULL);
}
