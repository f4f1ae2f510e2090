#include "delivery/publish/prefix_changes.h"

#include "common/file.h"

#include <errno.h>
#include <unistd.h>

/* Each change is stored as a record: a 32-bit size, followed by the body of a put that contains
 * only this change. */
enum { SIZE_BYTES = sizeof(uint32_t), TAIL_BYTES_MAX = 1 << 20 };

static void spill(struct prefix_changes *changes)
{
    if (!changes->has_file)
        changes->has_file = temporary_file_open(&changes->file) == ERR_NONE;
    if (!changes->has_file || !file_write_all(changes->file.fd, bytes_span(&changes->tail)))
        changes->error = errno;
    changes->file_size += changes->tail.size;
    bytes_close(&changes->tail);
}

static bool read_next(const struct prefix_changes *changes, struct prefix_changes_walk *walk,
                      size_t size)
{
    bytes_clear(&walk->record);
    uint8_t *to = bytes_reserve(&walk->record, size);
    errno = EIO;
    if (walk->offset >= changes->file_size)
        memcpy(to, changes->tail.data + (walk->offset - changes->file_size), size);
    else if (pread(changes->file.fd, to, size, (off_t)walk->offset) != (ssize_t)size)
        walk->error = errno;
    walk->record.size = size;
    walk->offset += size;
    return walk->error == 0;
}

void prefix_changes_add(struct prefix_changes *changes, const struct change *change)
{
    struct bytes *tail = &changes->tail;
    size_t start = tail->size;
    changes->count++;
    if (changes->error != 0)
        return;
    bytes_append(tail, &(uint32_t){0}, SIZE_BYTES);
    change_body_begin(tail, 1);
    size_t before = tail->size;
    change_body_add(tail, change);
    save_u32(tail->data + start, (uint32_t)(tail->size - start - SIZE_BYTES));
    changes->size += tail->size - before;
    if (changes->size > change_limits_default.body_bytes_max && tail->size > TAIL_BYTES_MAX)
        spill(changes);
}

void prefix_changes_close(struct prefix_changes *changes)
{
    if (changes->has_file)
        temporary_file_close(&changes->file);
    bytes_close(&changes->tail);
    *changes = (struct prefix_changes){0};
}

bool prefix_changes_next(const struct prefix_changes *changes, struct prefix_changes_walk *walk,
                         struct change *change)
{
    struct change_walk body;
    if (changes->error != 0)
        walk->error = changes->error;
    if (walk->error != 0 || walk->offset == changes->file_size + changes->tail.size ||
        !read_next(changes, walk, SIZE_BYTES) ||
        !read_next(changes, walk, load_u32(walk->record.data)))
        return false;
    change_walk_begin(&body, bytes_span(&walk->record));
    return change_walk_next(&body, change);
}

void prefix_changes_walk_close(struct prefix_changes_walk *walk)
{
    bytes_close(&walk->record);
}
