/* state_build_test.c - a checkpoint is the state at its id, even if it is built from a scan of the
 * keys while they change, at nodes that lag. The cluster is a model. */
#include "checkpointer/state_build.h"

#include "checkpointer/checkpoint_writer.h"
#include "common/file.h"
#include "common/log.h"
#include "protocol/log/cursor.h"
#include "client/private.h"
#include "tests/kit/test.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS = 9, IDS_MAX = 400, PAGE_ROWS = 3, LAG_MAX = 6 };

struct ca_page {
    struct ca_row rows[PAGE_ROWS];
    uint32_t count;
    struct ca_page_info info;
    char next[CURSOR_TEXT_MAX];
};

static struct model {
    struct ca_row log[IDS_MAX]; /* by id */
    uint64_t last_id, random, history;
    uint64_t taken[KEYS]; /* the newest change of each key that the file has received */
    struct ca_page page;
} model;

static const char NAMES[KEYS + 1] = "abcdefghi";

static uint32_t draw(uint32_t below)
{
    model.random = model.random * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(model.random >> 33) % below;
}

static uint32_t key_of(const struct ca_row *row)
{
    return (uint32_t)(*(const char *)row->key.data - 'a');
}

/* Keys with an odd number have "red" as their second tag. */
static void put(uint32_t count)
{
    static const struct ca_bytes tags[] = {{"other", 5}, {"red", 3}};
    for (; count > 0; count--) {
        uint32_t key = draw(KEYS);
        CHECK(++model.last_id < IDS_MAX);
        model.log[model.last_id] = (struct ca_row){.id = model.last_id,
                                                   .has_key = true,
                                                   .key = {&NAMES[key], 1},
                                                   .tags = tags,
                                                   .tag_count = 1 + key % 2};
    }
}

static uint64_t newest_of(uint32_t key, uint64_t id)
{
    while (id > 0 && key_of(&model.log[id]) != key)
        id--;
    return id;
}

/* ---- what replaces the client library, the file and the context ------------------------------ */

static struct ca_page *begin_page(void)
{
    model.page = (struct ca_page){.info = {.next = model.page.next}};
    cursor_print(&(struct cursor){.history = model.history}, model.page.next);
    return &model.page;
}

enum ca_code ca_head(struct ca *ca, struct ca_head *head)
{
    *head = (struct ca_head){.id = model.last_id - draw(LAG_MAX)};
    cursor_print(&(struct cursor){.history = 1}, head->cursor);
    return CA_OK;
}

enum ca_code ca_scan(struct ca *ca, const struct ca_scan *scan, struct ca_page **out)
{
    struct ca_page *page = *out = begin_page();
    uint32_t key = scan->after != NULL ? (uint32_t)(*scan->after - 'a') + 1 : 0;
    put(draw(4));
    page->info.last_id = model.last_id - draw(LAG_MAX);
    for (uint32_t end = key + PAGE_ROWS; key < end; key++)
        if (newest_of(key, page->info.last_id) > 0)
            page->rows[page->count++] = model.log[newest_of(key, page->info.last_id)];
    page->info.next_key = &NAMES[key - 1];
    page->info.next_key_size = 1;
    page->info.at_end = key == KEYS;
    return CA_OK;
}

enum ca_code reads_list(struct ca *ca, const struct ca_query *query,
                        const struct ca_key_filter *keys, enum list_kind kind, struct ca_page **out)
{
    CHECK((kind == LIST_FOR_COPY) == (query->tag_count > 0));
    struct ca_page *page = *out = begin_page();
    uint64_t id = query->since;
    while (id < query->until && page->count < PAGE_ROWS)
        if (model.log[++id].tag_count > query->tag_count)
            page->rows[page->count++] = model.log[id];
    page->info.scanned_to = id;
    page->info.at_end = id == query->until;
    return CA_OK;
}

uint32_t ca_page_count(const struct ca_page *page)
{
    return page->count;
}

const struct ca_row *ca_page_row(const struct ca_page *page, uint32_t slot)
{
    return &page->rows[slot];
}

void ca_page_info(const struct ca_page *page, struct ca_page_info *info)
{
    *info = page->info;
}

void ca_page_close(struct ca_page *page)
{
}

uint32_t ca_poll(struct ca *ca, uint32_t wait_ms)
{
    return 0;
}

const struct ca_error *ca_last_error(const struct ca *ca)
{
    abort();
}

enum err checkpointer_context_error(const struct checkpointer_context *context)
{
    abort();
}

void checkpointer_context_path(const struct checkpointer_context *context, const char *name,
                               char full[LOCAL_PATH_MAX])
{
    snprintf(full, LOCAL_PATH_MAX, "%s/%s", context->options->work, name);
}

enum err checkpoint_writer_open(struct checkpoint_writer *file, const char *path, const char *base)
{
    CHECK(base == NULL);
    return ERR_NONE;
}

enum err checkpoint_writer_add(struct checkpoint_writer *file, const struct ca_row *row)
{
    model.taken[key_of(row)] = max_u64(model.taken[key_of(row)], row->id);
    return ERR_NONE;
}

enum err checkpoint_writer_write(struct checkpoint_writer *file, struct checkpoint_about *about,
                                 const char *path)
{
    return file_replace(path, SPAN_TEXT("a file"), 0600, FILE_NO_SYNC);
}

void checkpoint_writer_close(struct checkpoint_writer *file)
{
}

/* ---- tests ----------------------------------------------------------------------------------- */

/* Neither listed checkpoint can be the base: one has another scope, and one is not usable. */
static enum err build(const char *scope, uint64_t first_id, struct made_file *made)
{
    char work[] = "/tmp/state_build_test_XXXXXX";
    struct checkpointer_options options = {.work = mkdtemp(work), .store_url = "", .maker = "m"};
    struct checkpointer_context context = {.options = &options};
    struct ca_checkpoint others[] = {{.scope = "other", .usable = true}, {.scope = "red"}};
    const struct ca_checkpoints listed = {.at = others, .count = 2, .first_id = first_id};
    struct ca_head head;
    log_open("state_build_test", LOG_ERROR);
    put(20);
    CHECK(ca_head(NULL, &head) == CA_OK);
    enum err err = state_build(&context, scope, &listed, &head, true, made);
    CHECK(file_remove_tree(work));
    return err;
}

TEST(a_checkpoint_is_the_state_of_its_scope_at_its_id)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct made_file made;
        bool is_red = seed % 2;
        model = (struct model){.random = seed, .history = 1};
        CHECK_NUMBER(build(is_red ? "red" : "*", 1 + seed / 2 % 2, &made), ERR_NONE);
        for (uint32_t key = 0; key < KEYS; key++)
            CHECK_NUMBER(model.taken[key], is_red && key % 2 == 0 ? 0 : newest_of(key, made.id));
    }
}

TEST(a_restore_during_the_build_leaves_no_checkpoint)
{
    struct made_file made;
    model = (struct model){.history = 2};
    CHECK_NUMBER(build("*", 1, &made), ERR_HISTORY);
    CHECK_NUMBER(made.id, 0);
}

TEST_MAIN()
