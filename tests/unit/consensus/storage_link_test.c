/* storage_link_test.c - when the core is told that storage is there, or lost. This file stands in
 * for the links. */
#include "consensus/storage_link.h"

#include "tests/kit/test.h"

static struct storage_link storage;
static const struct link_options *options;
static const struct link *down;
static uint32_t ups, losses;

void link_connect(struct link *link, struct loop *loop, const char *path,
                  const struct link_options *given, void *owner)
{
    options = given;
}

/* clang-format off */
bool link_is_up(const struct link *link, uint32_t neighbour) { return link != down; }
void link_notify(struct link *link, uint32_t neighbour, const struct message *message) {}
void link_flush(struct link *link) {}
void link_close(struct link *link) {}
/* clang-format on */

static void on_input(void *owner, enum raft_input_kind kind, const struct message *message)
{
    ups += kind == INPUT_STORAGE_UP;
    losses += kind == INPUT_STORAGE_LOST;
}

TEST(storage_is_up_with_all_threads_and_lost_with_one_that_writes_need)
{
    static struct service_base base = {.data = "/data"};
    const struct link *links[] = {&storage.journal, &storage.apply_thread, &storage.state_thread};
    for (size_t i = 0; i < COUNT_OF(links); i++) {
        uint32_t is_needed = links[i] != &storage.state_thread;
        storage.up = false;
        ups = losses = 0;
        CHECK(storage_link_open(&storage, &base, on_input, NULL) == ERR_NONE);
        down = links[i];
        options->up(&storage, 0);
        options->down(&storage, 0);
        CHECK(ups == 0 && losses == 0);
        down = NULL;
        options->up(&storage, 0);
        down = links[i];
        options->down(&storage, 0);
        options->down(&storage, 0);
        CHECK(ups == 1 && losses == is_needed);
        down = NULL;
        options->up(&storage, 0);
        CHECK_NUMBER(ups, 1 + is_needed);
    }
}

TEST_MAIN()
