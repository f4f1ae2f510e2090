#include "tests/bench/fleet_content.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

size_t content_file_number(struct span key)
{
    char text[sizeof CONTENT_PREFIX "000.conf"] = {0}, *end;
    require(key.size == sizeof text - 1, "a key has the wrong length");
    memcpy(text, key.data, key.size);
    size_t number = strtoul(text + strlen(CONTENT_PREFIX), &end, 10);
    require(number < CONTENT_FILES && strcmp(end, ".conf") == 0, "a key is unknown");
    return number;
}

void require(bool holds, const char *what)
{
    if (holds)
        return;
    fprintf(stderr, "%s: %s\n", program_invocation_short_name, what);
    exit(1);
}

void content_read_file(const char *path, struct bytes *out)
{
    char data[8192];
    FILE *file = fopen(path, "rb");
    require(file != NULL, path);
    while (!feof(file) && !ferror(file))
        bytes_append(out, data, fread(data, 1, sizeof data, file));
    require(!ferror(file), path);
    fclose(file);
}

void content_open(struct content *content, const char *directory, size_t watcher_count)
{
    for (int version = 0; version < CONTENT_VERSIONS; version++) {
        content->waiting[version] = watcher_count;
        for (int number = 0; number < CONTENT_FILES; number++) {
            char path[4096];
            snprintf(path, sizeof path, "%s/%d/%03d.conf", directory, version, number);
            content_read_file(path, &content->files[version][number]);
        }
    }
}

void content_put(const struct content *content, struct content_copy *copy, struct span key,
                 struct span value)
{
    size_t number = content_file_number(key);
    copy->versions[number] = 0;
    for (int version = 0; version < CONTENT_VERSIONS; version++)
        if (span_equal(value, bytes_span(&content->files[version][number])))
            copy->versions[number] = (uint8_t)(version + 1);
    require(copy->versions[number] > 0, "a value differs from the published file");
}

void content_synced(struct content *content, struct content_copy *copy)
{
    require(copy->versions[0] > 0 &&
                memcmp(copy->versions, copy->versions + 1, CONTENT_FILES - 1) == 0,
            "a state lacks files, or mixes two versions");
    int version = copy->versions[0] - 1;
    if (!copy->had[version] && --content->waiting[version] == 0) {
        printf("%d\n", version);
        fflush(stdout);
    }
    copy->had[version] = true;
}
