#include "cmd/changeagent/data/import_input.h"

#include "client/program/print_text.h"
#include "common/bytes.h"
#include "common/file.h"
#include "common/utf8.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BLOCK_BYTES = 1 << 16 };

enum encoding { UTF8, UTF16_LE, UTF16_BE };

/* Detects the encoding from the first bytes. Without a byte-order mark, UTF-16 is recognized by a
 * zero byte in the first character, which is always ASCII in JSON. UTF-32 is treated as UTF-8, so
 * that the parser rejects it. */
static enum encoding encoding_of(const uint8_t *start, ssize_t size)
{
    if (size < 4 || (start[0] == 0 && start[1] == 0) || (start[2] == 0 && start[3] == 0))
        return UTF8;
    if ((start[0] == 0xff && start[1] == 0xfe) || start[1] == 0)
        return UTF16_LE;
    return (start[0] == 0xfe && start[1] == 0xff) || start[0] == 0 ? UTF16_BE : UTF8;
}

/* Converts a block of UTF-16 to UTF-8, and appends it to `out`. `*high` carries the first half of a
 * surrogate pair from block to block. An unpaired surrogate or an odd byte becomes invalid UTF-8,
 * which the parser reports with its line. */
static void append_utf16(struct bytes *out, struct span block, enum encoding encoding,
                         uint32_t *high)
{
    size_t upper = encoding == UTF16_LE;
    for (size_t at = 0; at + 1 < block.size; at += 2) {
        uint32_t unit = (uint32_t)block.data[at + upper] << 8 | block.data[at + 1 - upper];
        if (*high != 0 && unit >> 10 == 0xdc00 >> 10)
            unit = 0x10000 + ((*high & 0x3ff) << 10 | (unit & 0x3ff));
        else if (*high != 0)
            utf8_append(out, *high);
        *high = unit >> 10 == 0xd800 >> 10 ? unit : 0;
        if (*high == 0)
            utf8_append(out, unit);
    }
    if (block.size % 2 != 0 || (block.size < BLOCK_BYTES && *high != 0))
        bytes_append(out, "\xff", 1);
}

/* Reads one block and returns its size, which is below BLOCK_BYTES only at the end of the input.
 * Returns -1 on an error. */
static ssize_t read_block(int fd, uint8_t block[BLOCK_BYTES])
{
    ssize_t size = 0, got = 1;
    while (size < BLOCK_BYTES && got != 0) {
        got = read(fd, block + size, (size_t)(BLOCK_BYTES - size));
        if (got < 0 && errno != EINTR && errno != EAGAIN)
            return -1;
        if (got < 0)
            poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, -1);
        size += got > 0 ? got : 0;
    }
    return size;
}

static int fail_copy(const char *path)
{
    print_stderr("import: cannot copy %s to a temporary file: %s; set TMPDIR to a directory with "
                 "enough space",
                 path, strerror(errno));
    return EXIT_SYSTEM;
}

static int copy_all(struct import_input *input, const struct args *args, const char *path)
{
    uint8_t block[BLOCK_BYTES];
    uint32_t high = 0;
    if (temporary_file_open(&input->copy) != ERR_NONE)
        return fail_copy(path);
    input->fd = input->copy.fd;
    ssize_t size = read_block(input->source, block);
    enum encoding encoding = encoding_of(block, size);
    for (; size >= 0; size = read_block(input->source, block)) {
        SCOPED(bytes) decoded = {0};
        if (encoding != UTF8)
            append_utf16(&decoded, SPAN(block, size), encoding, &high);
        if (!file_write_all(input->fd, encoding == UTF8 ? SPAN(block, size) : bytes_span(&decoded)))
            return fail_copy(path);
        if (size < BLOCK_BYTES)
            return lseek(input->fd, 0, SEEK_SET) == 0 ? EXIT_OK : fail_copy(path);
    }
    return args_usage(args, "%s: %s", path, strerror(errno));
}

int import_input_open(struct import_input *input, const struct args *args, const char *path)
{
    struct stat info;
    uint8_t start[4];
    bool is_stdin = strcmp(path, "-") == 0 || strcmp(path, "/dev/stdin") == 0;
    input->source =
        is_stdin ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3) : open(path, O_RDONLY | O_CLOEXEC);
    if (input->source < 0 || fstat(input->source, &info) != 0)
        return args_usage(args, "%s: %s", path, strerror(errno));
    input->fd = input->source;
    input->is_stream = is_stdin || !S_ISREG(info.st_mode) || strncmp(path, "/dev/fd/", 8) == 0;
    if (input->is_stream ||
        encoding_of(start, pread(input->source, start, sizeof start, 0)) != UTF8)
        return copy_all(input, args, is_stdin ? "stdin" : path);
    return EXIT_OK;
}

void import_input_close(struct import_input *input)
{
    if (input->source > 0)
        close(input->source);
    if (input->copy.fd > 0)
        temporary_file_close(&input->copy);
    *input = (struct import_input){0};
}
