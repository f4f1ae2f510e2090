#include "authority/issued.h"

#include "client/program/print_text.h"
#include "common/clock.h"
#include "common/file.h"
#include "common/text.h"
#include "common/time_text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BYTES_MAX = INT32_MAX, LINE_WORDS = 6, KEY_ID_CHARACTERS = 20 /* 16 bytes in Z85 */ };

struct key_entry {
    const struct issued_line *first;
    bool is_revoked;
};

/* ---- the index ------------------------------------------------------------------------------- */

static bool take_line(struct span *rest, struct issued_line *line)
{
    while (rest->size > 0) {
        struct span text = span_take_until(rest, '\n'), words[LINE_WORDS];
        for (uint32_t i = 0; i < LINE_WORDS; i++)
            words[i] = span_take_until(&text, ' ');
        if (words[LINE_WORDS - 1].size == 0)
            continue;
        *line = (struct issued_line){.revoked = span_is(words[0], "revoked"),
                                     .role = words[1],
                                     .name = words[2],
                                     .key = words[3],
                                     .certificate = words[LINE_WORDS - 1],
                                     .lifetime = span_take_until(&text, ' ')};
        return true;
    }
    return false;
}

static const struct issued_line **newest_at(const struct issued *issued, uint32_t number)
{
    return (const struct issued_line **)(void *)issued->by_name.data + number;
}

static struct key_entry *key_at(const struct issued *issued, uint32_t number)
{
    return (struct key_entry *)(void *)issued->by_key.data + number;
}

static struct span id_of(struct span key)
{
    return SPAN(key.data, min_u64(key.size, KEY_ID_CHARACTERS));
}

static struct key_entry *find_key(const struct issued *issued, struct span key)
{
    uint32_t number = string_table_find(&issued->keys, id_of(key));
    return number != STRING_TABLE_NONE ? key_at(issued, number) : NULL;
}

static void index_name(struct issued *issued, struct issued_line *line)
{
    uint32_t count = issued->names.count, number = string_table_add(&issued->names, line->name);
    if (number == count)
        bytes_append(&issued->by_name, &line->older, sizeof(void *));
    line->older = *newest_at(issued, number);
    *newest_at(issued, number) = line;
}

static void index_key(struct issued *issued, const struct issued_line *line)
{
    uint32_t count = issued->keys.count, number = string_table_add(&issued->keys, id_of(line->key));
    if (number == count)
        bytes_append(&issued->by_key, &(struct key_entry){.first = line}, sizeof(struct key_entry));
    key_at(issued, number)->is_revoked |= line->revoked;
}

static void index_lines(struct issued *issued)
{
    struct issued_line line;
    size_t capacity = issued->line_count = 0;
    for (struct span rest = bytes_span(&issued->text); take_line(&rest, &line);) {
        if (issued->line_count == capacity) {
            capacity = 2 * capacity + 64;
            issued->lines = bytes_resize(issued->lines, capacity, sizeof line);
        }
        issued->lines[issued->line_count++] = line;
    }
    string_table_clear(&issued->names);
    string_table_clear(&issued->keys);
    random_fill(issued->names.key, sizeof issued->names.key);
    random_fill(issued->keys.key, sizeof issued->keys.key);
    bytes_clear(&issued->by_name);
    bytes_clear(&issued->by_key);
    for (size_t i = 0; i < issued->line_count; i++) {
        index_name(issued, &issued->lines[i]);
        index_key(issued, &issued->lines[i]);
    }
}

/* ---- the text -------------------------------------------------------------------------------- */

static bool reject_size(const char *path)
{
    print_stderr("%s: the file has reached its limit of 2 GiB; remove the lines of expired "
                 "certificates that were renewed",
                 path);
    return false;
}

/* Reads up to `size` bytes. file_read is not used, because it would allocate the maximum size. */
static bool read_text(int fd, size_t size, struct bytes *text)
{
    uint8_t *to = bytes_reserve(text, size + 1);
    while (text->size < size) {
        ssize_t count = read(fd, to + text->size, size - text->size);
        if (count <= 0)
            return count == 0;
        text->size += (size_t)count;
    }
    return true;
}

static void write_marks(struct issued *issued)
{
    struct bytes marked = {0};
    for (size_t i = 0; i < issued->line_count; i++) {
        const struct issued_line *line = &issued->lines[i];
        if (line->is_removed)
            continue;
        struct span last = line->lifetime.size > 0 ? line->lifetime : line->certificate;
        bytes_append_span(&marked, SPAN_TEXT(line->revoked ? "revoked " : "valid "));
        bytes_append(&marked, line->role.data, (size_t)(last.data + last.size - line->role.data));
        bytes_append(&marked, "\n", 1);
    }
    bytes_close(&issued->text);
    issued->text = marked;
    issued->has_marks = false;
}

/* Applies the pending revocations, removals and additions to `text`. This invalidates the index. */
static void update_text(struct issued *issued)
{
    if (issued->has_marks)
        write_marks(issued);
    if (issued->text.size > 0 && !span_ends_with(bytes_span(&issued->text), SPAN_TEXT("\n")))
        bytes_append(&issued->text, "\n", 1);
    bytes_append_span(&issued->text, bytes_span(&issued->added));
    bytes_clear(&issued->added);
}

/* ---- public ---------------------------------------------------------------------------------- */

bool issued_open(struct issued *issued, const char *dir)
{
    char path[PATH_MAX];
    struct stat file = {0};
    path_join(path, sizeof path, dir, "issued");
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_read = fd >= 0 && fstat(fd, &file) == 0 && file.st_size <= BYTES_MAX &&
                   read_text(fd, (size_t)file.st_size, &issued->text);
    if (is_read)
        index_lines(issued);
    else if (file.st_size > BYTES_MAX)
        reject_size(path);
    else if (errno == EACCES)
        print_stderr("%s: %s; if another user has signed or revoked, give the files back to the "
                     "owner of the directory with chown -R",
                     path, strerror(errno));
    else
        print_stderr("%s: %s; create the directory with `changeagent authority new DIR`", path,
                     strerror(errno));
    if (fd >= 0)
        close(fd);
    return is_read;
}

void issued_close(struct issued *issued)
{
    bytes_close(&issued->text);
    bytes_free(issued->lines);
    string_table_close(&issued->names);
    string_table_close(&issued->keys);
    bytes_close(&issued->by_name);
    bytes_close(&issued->by_key);
    bytes_close(&issued->added);
    *issued = (struct issued){0};
}

const struct issued_line *issued_find(const struct issued *issued, struct span name)
{
    uint32_t number = string_table_find(&issued->names, name);
    return number != STRING_TABLE_NONE ? *newest_at(issued, number) : NULL;
}

const struct issued_line *issued_find_key(const struct issued *issued, struct span key)
{
    const struct key_entry *entry = find_key(issued, key);
    return entry != NULL ? entry->first : NULL;
}

const struct issued_line *issued_find_key_start(const struct issued *issued, struct span start)
{
    for (uint32_t number = 0; number < issued->keys.count; number++)
        if (span_starts_with(string_table_text(&issued->keys, number), start))
            return key_at(issued, number)->first;
    return NULL;
}

bool issued_is_revoked(const struct issued *issued, const uint8_t key[KEY_SIZE])
{
    char text[KEY_TEXT_SIZE];
    keys_print(key, text);
    const struct key_entry *entry = find_key(issued, SPAN_TEXT(text));
    return entry != NULL && entry->is_revoked;
}

void issued_add(struct issued *issued, const struct certificate *certificate, struct span text,
                uint64_t lifetime_s)
{
    char line[256], key[KEY_TEXT_SIZE], end[ISSUED_END_SIZE];
    keys_print(certificate->key, key);
    issued_print_end(certificate->until, end);
    bool is_revoked = issued_is_revoked(issued, certificate->key);
    snprintf(line, sizeof line, "%s %s %.*s %s %s ", is_revoked ? "revoked" : "valid",
             certificate_role_name(certificate->role), (int)certificate->name.size,
             (const char *)certificate->name.data, key, end);
    bytes_append_span(&issued->added, SPAN_TEXT(line));
    bytes_append_span(&issued->added, text);
    snprintf(line, sizeof line, " %llu\n", (unsigned long long)lifetime_s);
    bytes_append_span(&issued->added, SPAN_TEXT(line));
}

void issued_merge(struct issued *issued)
{
    if (issued->added.size == 0)
        return;
    update_text(issued);
    index_lines(issued);
}

/* Its certificate is signed with a key that no node trusts. */
static void add_placeholder(struct issued *issued, struct span name, const uint8_t key[KEY_SIZE],
                            uint64_t until)
{
    SCOPED(bytes) text = {0};
    struct signing_keys untrusted;
    struct certificate certificate = {.role = CERTIFICATE_CLIENT, .name = name, .until = until};
    const char *reason;
    if (!certificate_name_is_valid(name, CERTIFICATE_CLIENT))
        certificate.role = CERTIFICATE_OPERATOR;
    memcpy(certificate.key, key, KEY_SIZE);
    signing_keys_new(&untrusted);
    if (certificate_sign(&certificate, &untrusted, &text, &reason) == ERR_NONE)
        issued_add(issued, &certificate, bytes_span(&text), 0);
}

/* The line is inserted at the start of the file, so that it does not supersede the name's newest
 * line. */
void issued_add_lost(struct issued *issued, struct span name, const uint8_t key[KEY_SIZE],
                     uint64_t until)
{
    update_text(issued);
    add_placeholder(issued, name, key, until);
    bytes_append_span(&issued->added, bytes_span(&issued->text));
    bytes_clear(&issued->text);
    issued_merge(issued);
}

void issued_revoke(struct issued *issued, const struct issued_line *line)
{
    issued->lines[line - issued->lines].revoked = true;
    key_at(issued, string_table_find(&issued->keys, id_of(line->key)))->is_revoked = true;
    issued->has_marks = true;
}

/* The cluster lists only the start of a key, which is all that a revocation needs. */
static void add_if_unknown(struct issued *issued, const struct ca_revocation *revocation)
{
    char text[KEY_TEXT_SIZE];
    uint8_t key[KEY_SIZE];
    snprintf(text, sizeof text, "%.20s%020d", revocation->key, 0);
    if (find_key(issued, SPAN_TEXT(text)) == NULL && keys_parse(SPAN_TEXT(text), key) == ERR_NONE)
        add_placeholder(issued, SPAN_TEXT("unknown-key"), key, revocation->until_s);
}

void issued_revoke_all(struct issued *issued, const struct ca_revocations *revoked)
{
    for (uint32_t i = 0; i < revoked->count; i++)
        add_if_unknown(issued, &revoked->at[i]);
    issued_merge(issued);
    for (uint32_t i = 0; i < revoked->count; i++) {
        struct key_entry *entry = find_key(issued, SPAN_TEXT(revoked->at[i].key));
        if (entry != NULL)
            entry->is_revoked = true;
    }
    for (const struct issued_line *line = issued->lines; line < issued->lines + issued->line_count;
         line++)
        if (!line->revoked && find_key(issued, line->key)->is_revoked)
            issued_revoke(issued, line);
}

void issued_remove(struct issued *issued, struct span name)
{
    for (const struct issued_line *line = issued_find(issued, name); line != NULL;
         line = line->older)
        issued->lines[line - issued->lines].is_removed = true;
    issued->has_marks = true;
}

bool issued_save(struct issued *issued, const char *dir)
{
    char path[PATH_MAX];
    path_join(path, sizeof path, dir, "issued");
    update_text(issued);
    bool is_saved = issued->text.size <= BYTES_MAX || reject_size(path);
    if (is_saved && file_replace(path, bytes_span(&issued->text), 0600, 0) != ERR_NONE) {
        print_stderr("%s: %s", path, strerror(errno));
        is_saved = false;
    }
    issued_close(issued);
    return is_saved;
}

void issued_print_end(uint64_t until, char text[ISSUED_END_SIZE])
{
    char whole[TIME_TEXT_SIZE];
    time_text(until * UINT64_C(1000000000), whole);
    memcpy(text, whole, ISSUED_END_SIZE - 2);
    memcpy(text + ISSUED_END_SIZE - 2, "Z", 2);
}
