#include "delivery/sync/sorted_walk.h"

#include "common/text.h"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

static int compare_descending(const struct dirent **one, const struct dirent **other)
{
    return strcmp((*other)->d_name, (*one)->d_name);
}

static void push_entries(struct sorted_walk *walk)
{
    struct dirent **entries;
    size_t size = strlen(walk->name);
    int count = scandirat(walk->root_fd, walk->name, &entries, NULL, compare_descending);
    for (int i = 0; i < count; i++) {
        struct span name = SPAN_TEXT(entries[i]->d_name);
        if (!span_is(name, ".") && !span_is(name, "..") && size + 1 + name.size < PATH_MAX) {
            bytes_append(&walk->stack, "", 1);
            bytes_append(&walk->stack, walk->name, size);
            bytes_append(&walk->stack, "/", 1);
            bytes_append_span(&walk->stack, name);
        }
        bytes_free(entries[i]);
    }
    if (count >= 0)
        bytes_free((void *)entries);
}

static void pop_name(struct sorted_walk *walk)
{
    struct bytes *stack = &walk->stack;
    const uint8_t *separator = memrchr(stack->data, '\0', stack->size);
    size_t rest = (size_t)(separator - stack->data);
    span_to_string(walk->name, sizeof walk->name, SPAN(separator + 1, stack->size - rest - 1));
    stack->size = rest;
}

/* Ranks '/' below other characters, so that a directory's entries precede its next sibling. */
static int rank(char character)
{
    return character == '\0' ? 0 : character == '/' ? 1 : 1 + (uint8_t)character;
}

bool sorted_walk_open(struct sorted_walk *walk, const char *root)
{
    walk->root_fd = open(root, O_PATH | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    if (walk->root_fd < 0)
        return false;
    bytes_append(&walk->stack, "\0.", 2);
    return true;
}

void sorted_walk_close(struct sorted_walk *walk)
{
    if (walk->root_fd > 0)
        close(walk->root_fd);
    walk->root_fd = 0;
    bytes_close(&walk->stack);
}

bool sorted_walk_next(struct sorted_walk *walk)
{
    while (sorted_walk_next_name(walk))
        if (sorted_walk_stat(walk))
            return true;
    return false;
}

bool sorted_walk_next_name(struct sorted_walk *walk)
{
    if (walk->enters)
        push_entries(walk);
    walk->enters = false;
    if (walk->stack.size == 0)
        return false;
    pop_name(walk);
    return true;
}

bool sorted_walk_stat(struct sorted_walk *walk)
{
    if (fstatat(walk->root_fd, walk->name, &walk->info, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    walk->enters = S_ISDIR(walk->info.st_mode);
    return true;
}

int sorted_walk_compare(const char *one, const char *other)
{
    while (*one == *other && *one != '\0') {
        one++;
        other++;
    }
    return rank(*one) - rank(*other);
}
