#include "checkpointer/sent_files.h"

#include "common/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NS_PER_S UINT64_C(1000000000)

void sent_files_close(struct sent_files *files)
{
    bytes_free(files->at);
    *files = (struct sent_files){0};
}

static struct sent_file *find(const struct sent_files *files, const char *path)
{
    for (uint32_t i = 0; i < files->count; i++)
        if (strcmp(files->at[i].path, path) == 0)
            return &files->at[i];
    return NULL;
}

enum err sent_files_add(struct sent_files *files, const char *path, uint64_t now)
{
    struct sent_file *file = find(files, path);
    if (file != NULL) {
        files->changed = files->changed || file->unlisted_since != 0;
        file->unlisted_since = file->unlisted_since != 0 ? now : 0;
        return ERR_NONE;
    }
    if (files->count == SENT_FILES_MAX || strlen(path) >= CHECKPOINT_PATH_MAX)
        return ERR_LIMIT;
    files->at = bytes_resize(files->at, files->count + 1, sizeof *files->at);
    file = &files->at[files->count++];
    *file = (struct sent_file){.unlisted_since = now};
    memcpy(file->path, path, strlen(path));
    files->changed = true;
    return ERR_NONE;
}

void sent_files_remove(struct sent_files *files, const char *path)
{
    struct sent_file *file = find(files, path);
    if (file == NULL)
        return;
    *file = files->at[--files->count];
    files->changed = true;
}

static bool is_among(const char *path, const char *const *paths, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(path, paths[i]) == 0)
            return true;
    return false;
}

void sent_files_update(struct sent_files *files, const char *prefix, const char *const *listed,
                       uint32_t count, uint64_t now)
{
    for (uint32_t i = 0; i < files->count; i++) {
        struct sent_file *file = &files->at[i];
        if (!string_starts_with(file->path, prefix))
            continue;
        bool is_listed = is_among(file->path, listed, count);
        if (is_listed == (file->unlisted_since == 0))
            continue;
        file->unlisted_since = is_listed ? 0 : now;
        files->changed = true;
    }
}

const char *sent_files_expired(const struct sent_files *files, const char *prefix, uint64_t now,
                               uint64_t takeover_s)
{
    for (uint32_t i = 0; i < files->count; i++) {
        const struct sent_file *file = &files->at[i];
        if (file->unlisted_since != 0 && string_starts_with(file->path, prefix) &&
            now >= file->unlisted_since + takeover_s * NS_PER_S)
            return file->path;
    }
    return NULL;
}

void sent_files_save(const struct sent_files *files, struct bytes *out)
{
    char line[CHECKPOINT_PATH_MAX + 32];
    for (uint32_t i = 0; i < files->count; i++) {
        int size = snprintf(line, sizeof line, "%" PRIu64 " %s\n", files->at[i].unlisted_since,
                            files->at[i].path);
        bytes_append(out, line, (size_t)size);
    }
}

/* Parses one line, without its newline. Returns false if it is invalid, or if its path could lead
 * outside the store. */
static bool load_line(struct sent_files *files, struct span line)
{
    char text[CHECKPOINT_PATH_MAX + 32], *path;
    if (!span_to_string(text, sizeof text, line))
        return false;
    uint64_t since = strtoull(text, &path, 10);
    if (path == text || *path++ != ' ' || *path == '\0' || *path == '/' ||
        strstr(path, "..") != NULL || sent_files_add(files, path, since) != ERR_NONE)
        return false;
    return true;
}

enum err sent_files_load(struct sent_files *files, struct span text)
{
    while (text.size > 0) {
        const uint8_t *end = memchr(text.data, '\n', text.size);
        if (end == NULL || !load_line(files, SPAN(text.data, (size_t)(end - text.data))))
            return ERR_CORRUPT;
        size_t size = (size_t)(end + 1 - text.data);
        text = SPAN(text.data + size, text.size - size);
    }
    files->changed = false;
    return ERR_NONE;
}
