#include "common/credentials.h"

#include "common/clock.h"
#include "common/config_text.h"
#include "common/file.h"
#include "common/text.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 16384, HOST_MAX = 256 };

/* The file and line being read, for error messages. */
struct place {
    const char *path;
    char *wrong;
    unsigned line; /* 0 if the error concerns the whole file */
};

static enum err fail(const struct place *place, enum err err, const char *cause, const char *remedy)
{
    char line[16] = "";
    if (place->line > 0)
        snprintf(line, sizeof line, ":%u", place->line);
    snprintf(place->wrong, CREDENTIALS_WRONG_MAX, "%.200s%s: %s; %s", place->path, line, cause,
             remedy);
    return err;
}

/* ---- values ---------------------------------------------------------------------------------- */

static bool copy_text(char *to, size_t capacity, struct span value)
{
    return value.size > 0 && to[0] == '\0' && span_to_string(to, capacity, value);
}

static bool read_secret(struct span value, uint8_t key[KEY_SIZE], bool *has)
{
    bool again = *has;
    *has = true;
    return !again && keys_parse(value, key) == ERR_NONE;
}

static bool read_authority(struct span value, struct credentials *to)
{
    SCOPED(bytes) key = {.soft = true};
    if (to->authority_count == CREDENTIALS_KEYS_MAX || !base64url_decode(value, &key) ||
        key.size != SIGNING_KEY_SIZE)
        return false;
    memcpy(to->authorities[to->authority_count++], key.data, SIGNING_KEY_SIZE);
    return true;
}

/* Sets the field `name`. Returns false if the value is invalid or the name is unknown. */
static bool set(struct credentials *to, struct span name, struct span value)
{
    if (span_is(name, "version"))
        return span_is(value, "1");
    if (span_is(name, "role"))
        return copy_text(to->role, sizeof to->role, value);
    if (span_is(name, "name"))
        return copy_text(to->name, sizeof to->name, value);
    if (span_is(name, "certificate"))
        return copy_text(to->certificate, sizeof to->certificate, value);
    if (span_is(name, "public-key"))
        return keys_parse(value, to->public_key) == ERR_NONE;
    if (span_is(name, "secret-key"))
        return read_secret(value, to->secret_key, &to->has_secret);
    if (span_is(name, "cluster-secret"))
        return read_secret(value, to->cluster_secret, &to->has_cluster_secret);
    if (span_is(name, "authority"))
        return read_authority(value, to);
    return span_is(name, "server-key") && to->server_key_count < CREDENTIALS_KEYS_MAX &&
           keys_parse(value, to->server_keys[to->server_key_count++]) == ERR_NONE;
}

/* ---- lines ----------------------------------------------------------------------------------- */

static struct span trim(struct span text)
{
    while (text.size > 0 && text.data[0] == ' ')
        text = SPAN(text.data + 1, text.size - 1);
    while (text.size > 0 && text.data[text.size - 1] == ' ')
        text.size--;
    return text;
}

static struct span without_quotes(struct span text)
{
    bool quoted = text.size >= 2 && (text.data[0] == '"' || text.data[0] == '\'') &&
                  text.data[text.size - 1] == text.data[0];
    return quoted ? SPAN(text.data + 1, text.size - 2) : text;
}

static enum err read_line(const struct place *place, struct span line, struct credentials *to)
{
    const uint8_t *equals = memchr(line.data, '=', line.size);
    char cause[96];
    if (line.size == 0)
        return ERR_NONE;
    if (line.data[0] != ' ')
        return span_is(trim(line), "credentials")
                   ? ERR_NONE
                   : fail(place, ERR_CONFIG, "this is not a credentials file",
                          "`changeagent authority sign` writes one");
    struct span name = trim(SPAN(line.data, equals != NULL ? (size_t)(equals - line.data) : 0));
    size_t used = name.size > 0 ? (size_t)(equals + 1 - line.data) : line.size;
    struct span value = without_quotes(trim(SPAN(line.data + used, line.size - used)));
    if (name.size > 0 && set(to, name, value))
        return ERR_NONE;
    snprintf(cause, sizeof cause, "%.*s is corrupt, repeated too often, or unknown",
             (int)(name.size < 32 ? name.size : 32), (const char *)name.data);
    return fail(place, ERR_CONFIG, name.size > 0 ? cause : "this line is not NAME = VALUE",
                "copy the file again");
}

static enum err read_lines(struct place *place, struct span text, struct credentials *to)
{
    while (text.size > 0 && text.data[0] != '\0') {
        place->line++;
        TRY(read_line(place, span_take_line(&text), to));
    }
    place->line = 0;
    return ERR_NONE;
}

static enum err check(const struct place *place, const struct credentials *credentials)
{
    uint8_t key[KEY_SIZE];
    const char *missing = credentials->role[0] == '\0'          ? "role is missing"
                          : credentials->name[0] == '\0'        ? "name is missing"
                          : credentials->certificate[0] == '\0' ? "certificate is missing"
                          : credentials->server_key_count == 0  ? "server-key is missing"
                                                                : NULL;
    if (missing != NULL)
        return fail(place, ERR_CONFIG, missing, "copy the whole file again");
    if (!credentials->has_secret)
        return ERR_NONE;
    curve_keys_complete(key, credentials->secret_key);
    if (memcmp(key, credentials->public_key, KEY_SIZE) != 0)
        return fail(place, ERR_CONFIG, "secret-key does not belong to public-key",
                    "copy the whole file again");
    return ERR_NONE;
}

static enum err parse(struct place *place, struct span text, struct credentials *to)
{
    SCOPED(bytes) clean = {.soft = true};
    struct config_text_fault fault = {0};
    uint32_t sections;
    if (!config_text_clean(text, &clean, &sections, &fault)) {
        place->line = fault.line;
        return fail(place, ERR_CONFIG, fault.advice, "copy the file again");
    }
    if (clean.failed)
        return fail(place, ERR_NOMEM, "out of memory", "try again");
    enum err err = sections == 0
                       ? fail(place, ERR_CONFIG, "the file is empty", "copy the file again")
                       : read_lines(place, bytes_span(&clean), to);
    sodium_memzero(clean.data, clean.size);
    return err == ERR_NONE ? check(place, to) : err;
}

/* ---- the file -------------------------------------------------------------------------------- */

/* Reads a file that failed the permission check for secrets. The file is still accepted if it
 * contains no secret and only its owner can write it. */
static enum err read_public(struct place *place, struct bytes *text, struct credentials *to)
{
    struct stat info;
    const char *reason;
    TRY(file_read(place->path, FILE_BYTES_MAX, FILE_NO_WAIT, text, &reason));
    if (memmem(text->data, text->size, "secret-key =", strlen("secret-key =")) != NULL)
        return ERR_IO;
    TRY(parse(place, bytes_span(text), to));
    if (!credentials_are_public(to) || stat(place->path, &info) != 0)
        return ERR_IO;
    if ((info.st_mode & (S_IWGRP | S_IWOTH)) != 0)
        return fail(place, ERR_DENIED, "other users can write it", "run chmod 644 on it");
    return ERR_NONE;
}

static enum err read_file(struct place *place, struct bytes *text, struct credentials *to)
{
    const char *reason;
    enum err err =
        file_read(place->path, FILE_BYTES_MAX, FILE_SECRET | FILE_NO_WAIT, text, &reason);
    if (err == ERR_NONE)
        return parse(place, bytes_span(text), to);
    if (err == ERR_DENIED) {
        place->wrong[0] = '\0';
        enum err as_public = read_public(place, text, to);
        if (as_public == ERR_NONE || place->wrong[0] != '\0')
            return as_public;
    }
    if (err == ERR_NOT_FOUND)
        return fail(place, err, reason,
                    "`changeagent authority sign` or `changeagent enroll` writes such a file");
    snprintf(place->wrong, CREDENTIALS_WRONG_MAX, "%.200s: %s", place->path, reason);
    return err == ERR_DENIED || err == ERR_NOMEM ? err : ERR_CONFIG;
}

/* Appends /HOSTNAME.cred to `path` if it is a directory. */
static void find_file(char path[CREDENTIALS_PATH_MAX])
{
    struct stat info;
    char host[HOST_MAX] = "";
    size_t size = strlen(path);
    if (stat(path, &info) != 0 || !S_ISDIR(info.st_mode) || gethostname(host, HOST_MAX - 1) != 0)
        return;
    snprintf(path + size, CREDENTIALS_PATH_MAX - size, "/%.*s.cred", (int)strcspn(host, "."), host);
}

enum err credentials_read(struct credentials *credentials, const char *path,
                          char wrong[CREDENTIALS_WRONG_MAX])
{
    char file[CREDENTIALS_PATH_MAX];
    struct place place = {.path = file, .wrong = wrong};
    *credentials = (struct credentials){0};
    snprintf(file, sizeof file, "%s", path);
    find_file(file);
    struct bytes text = {.soft = true};
    enum err err = read_file(&place, &text, credentials);
    file_wipe(&text);
    if (err != ERR_NONE)
        credentials_close(credentials);
    return err;
}

bool credentials_parse(struct credentials *credentials, struct span text)
{
    char wrong[CREDENTIALS_WRONG_MAX];
    struct place place = {.path = "", .wrong = wrong};
    *credentials = (struct credentials){0};
    return text.size > 0 && text.size <= FILE_BYTES_MAX &&
           parse(&place, text, credentials) == ERR_NONE;
}

static bool is_subset(const uint8_t (*keys)[KEY_SIZE], uint32_t count,
                      const uint8_t (*known)[KEY_SIZE], uint32_t known_count)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t at = 0;
        while (at < known_count && memcmp(keys[i], known[at], KEY_SIZE) != 0)
            at++;
        if (at == known_count)
            return false;
    }
    return true;
}

bool credentials_add_authority(const struct credentials *last, const struct credentials *next)
{
    return !is_subset(next->authorities, next->authority_count, last->authorities,
                      last->authority_count);
}

bool credentials_add_server_key(const struct credentials *last, const struct credentials *next)
{
    return !is_subset(next->server_keys, next->server_key_count, last->server_keys,
                      last->server_key_count);
}

static enum err parse_key(struct place *place, struct span text, uint8_t secret_key[KEY_SIZE])
{
    SCOPED(credentials) credentials = {0};
    struct span rest = text;
    if (keys_parse(span_take_text_line(&rest), secret_key) == ERR_NONE)
        return ERR_NONE;
    bool has_secret = parse(place, text, &credentials) == ERR_NONE && credentials.has_secret;
    memcpy(secret_key, credentials.secret_key, KEY_SIZE);
    place->line = 0;
    return has_secret ? ERR_NONE
                      : fail(place, ERR_CONFIG, "it contains no secret key",
                             "`changeagent key new` creates a key file");
}

enum err credentials_read_key(uint8_t secret_key[KEY_SIZE], const char *path,
                              char wrong[CREDENTIALS_WRONG_MAX])
{
    struct place place = {.path = path, .wrong = wrong};
    struct bytes text = {.soft = true};
    const char *reason;
    enum err err = file_read(path, FILE_BYTES_MAX, FILE_SECRET | FILE_NO_WAIT, &text, &reason);
    if (err == ERR_NONE)
        err = parse_key(&place, bytes_span(&text), secret_key);
    else
        snprintf(wrong, CREDENTIALS_WRONG_MAX, "%.200s: %s", path, reason);
    file_wipe(&text);
    return err == ERR_IO || err == ERR_LIMIT ? ERR_CONFIG : err;
}

bool credentials_are_public(const struct credentials *credentials)
{
    return !credentials->has_secret && !credentials->has_cluster_secret;
}

void credentials_close(struct credentials *credentials)
{
    sodium_memzero(credentials, sizeof *credentials);
}

/* ---- writing --------------------------------------------------------------------------------- */

static void add(struct bytes *out, const char *name, const char *value)
{
    bytes_append(out, "    ", 4);
    bytes_append_span(out, SPAN_TEXT(name));
    bytes_append(out, " = \"", 4);
    bytes_append_span(out, SPAN_TEXT(value));
    bytes_append(out, "\"\n", 2);
}

static void add_key(struct bytes *out, const char *name, const uint8_t key[KEY_SIZE])
{
    char text[KEY_TEXT_SIZE];
    keys_print(key, text);
    add(out, name, text);
    sodium_memzero(text, sizeof text);
}

void credentials_print(const struct credentials *from, struct bytes *out)
{
    const char *note = credentials_are_public(from)
                           ? "# This file contains no secret. Use it together with its key file.\n"
                           : "# Keep this file secret: it is all that one needs to connect.\n";
    bytes_append_span(out, SPAN_TEXT(note));
    bytes_append_span(out, SPAN_TEXT("credentials\n    version = 1\n"));
    add(out, "role", from->role);
    add(out, "name", from->name);
    add_key(out, "public-key", from->public_key);
    if (from->has_secret)
        add_key(out, "secret-key", from->secret_key);
    add(out, "certificate", from->certificate);
    for (uint32_t i = 0; i < from->server_key_count; i++)
        add_key(out, "server-key", from->server_keys[i]);
    for (uint32_t i = 0; i < from->authority_count; i++) {
        SCOPED(bytes) text = {.soft = true};
        base64url_encode(SPAN(from->authorities[i], SIGNING_KEY_SIZE), &text);
        bytes_append(&text, "", 1);
        if (text.failed)
            out->failed = true;
        else
            add(out, "authority", (const char *)text.data);
    }
    if (from->has_cluster_secret)
        add_key(out, "cluster-secret", from->cluster_secret);
}

/* Writes a temporary file and renames it, so that a full disk cannot leave a partial file. */
enum err credentials_write(const struct credentials *credentials, const char *path)
{
    SCOPED(bytes) text = {.soft = true};
    mode_t mode = credentials_are_public(credentials) ? 0644 : 0600;
    credentials_print(credentials, &text);
    enum err err = text.failed ? ERR_NOMEM : file_replace(path, bytes_span(&text), mode, 0);
    if (err == ERR_NONE)
        (void)chmod(path, mode); /* override the umask */
    sodium_memzero(text.data, text.size);
    return err;
}

/* ---- keys ------------------------------------------------------------------------------------ */

void curve_keys_new(uint8_t public_key[KEY_SIZE], uint8_t secret_key[KEY_SIZE])
{
    random_fill(secret_key, KEY_SIZE);
    curve_keys_complete(public_key, secret_key);
}

void curve_keys_complete(uint8_t public_key[KEY_SIZE], const uint8_t secret_key[KEY_SIZE])
{
    if (crypto_scalarmult_base(public_key, secret_key) != 0)
        memset(public_key, 0, KEY_SIZE);
}

void credentials_switch_server_key(const struct credentials *credentials,
                                   uint8_t server_key[KEY_SIZE])
{
    bool is_first = memcmp(server_key, credentials->server_keys[0], KEY_SIZE) == 0;
    uint32_t next = is_first && credentials->server_key_count > 1;
    memcpy(server_key, credentials->server_keys[next], KEY_SIZE);
}
