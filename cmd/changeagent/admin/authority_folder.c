#include "cmd/changeagent/admin/authority_folder.h"

#include "client/program/print_text.h"
#include "common/file.h"
#include "common/text.h"
#include "common/time_text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ISSUED_BYTES_MAX = 64 << 20, LINE_WORDS = 6 };

static bool complain(const char *path, const char *cause, const char *remedy)
{
    print_stderr("%s: %s%s%s", path, cause, *remedy != '\0' ? "; " : "", remedy);
    return false;
}

static void join(const struct authority *authority, const char *name, char path[AUTHORITY_PATH_MAX])
{
    snprintf(path, AUTHORITY_PATH_MAX, "%.2900s/%.150s", authority->dir, name);
}

void authority_path(const struct authority *authority, struct span name,
                    char path[AUTHORITY_PATH_MAX])
{
    snprintf(path, AUTHORITY_PATH_MAX, "%.2900s/%.*s.cred", authority->dir, (int)name.size,
             (const char *)name.data);
}

void authority_print_end(uint64_t until, char text[AUTHORITY_END_SIZE])
{
    char whole[TIME_TEXT_SIZE];
    time_text(until * UINT64_C(1000000000), whole);
    memcpy(text, whole, AUTHORITY_END_SIZE - 2);
    memcpy(text + AUTHORITY_END_SIZE - 2, "Z", 2);
}

/* ---- files ----------------------------------------------------------------------------------- */

static bool read_file(const char *path, struct bytes *text)
{
    const char *reason;
    enum err err = file_read(path, ISSUED_BYTES_MAX, 0, text, &reason);
    if (err == ERR_LIMIT)
        return complain(path, "it is larger than 64 MiB", "");
    return err == ERR_NONE ||
           complain(path, reason, "create the directory with `changeagent authority new DIR`");
}

/* Beside its place first: a full disk must not leave half a file. */
static bool write_file(const char *path, struct span text, bool may_exist)
{
    if (!may_exist && access(path, F_OK) == 0)
        return complain(path, "it exists", "choose another directory");
    return file_replace(path, text, 0600, 0) == ERR_NONE || complain(path, strerror(errno), "");
}

/* The first line is the key. */
static struct span first_line(const struct bytes *text)
{
    size_t size = 0;
    while (size < text->size && text->data[size] > ' ')
        size++;
    return SPAN(text->data, size);
}

static bool read_signing_key(struct authority *authority, const char *path)
{
    SCOPED(bytes) text = {0}, key = {0};
    if (!read_file(path, &text))
        return false;
    if (!base64url_decode(first_line(&text), &key) || key.size != SIGNING_KEY_SIZE)
        return complain(path, "its first line is not the key of an authority", "restore the file");
    memcpy(authority->keys.secret, key.data, SIGNING_KEY_SIZE);
    signing_keys_complete(&authority->keys);
    return true;
}

static bool write_signing_key(struct authority *authority, const char *path)
{
    static const char note[] =
        "\n# secret: whoever has it decides who may do what; keep it offline\n";
    SCOPED(bytes) text = {0};
    signing_keys_new(&authority->keys);
    base64url_encode(SPAN(authority->keys.secret, SIGNING_KEY_SIZE), &text);
    bytes_append_span(&text, SPAN_TEXT(note));
    return write_file(path, bytes_span(&text), false);
}

static bool read_cluster_key(struct authority *authority, const char *path)
{
    SCOPED(keys) keys = {0};
    if (keys_read_file(&keys, path) != ERR_NONE)
        return false; /* the log says why */
    memcpy(authority->cluster_public, keys.public_key, KEY_SIZE);
    memcpy(authority->cluster_secret, keys.secret_key, KEY_SIZE);
    return true;
}

/* Takes it over from credentials of a server, or from a key file. */
static bool take_cluster_key(struct authority *authority, const char *from)
{
    SCOPED(credentials) credentials = {0};
    char wrong[CREDENTIALS_WRONG_MAX];
    if (!span_ends_with(SPAN_TEXT(from), SPAN_TEXT(".cred")))
        return read_cluster_key(authority, from);
    if (credentials_read(&credentials, from, wrong) != ERR_NONE) {
        print_stderr("%s", wrong);
        return false;
    }
    if (!credentials.has_cluster_secret)
        return complain(from, "it has no cluster-secret", "give the credentials of a server");
    memcpy(authority->cluster_secret, credentials.cluster_secret, KEY_SIZE);
    curve_keys_complete(authority->cluster_public, authority->cluster_secret);
    return true;
}

static bool write_cluster_key(const struct authority *authority, const char *path)
{
    char key[KEY_TEXT_SIZE], text[2 * KEY_TEXT_SIZE + 64];
    keys_print(authority->cluster_secret, key);
    snprintf(text, sizeof text, "%s\n", key);
    keys_print(authority->cluster_public, key);
    size_t used = strlen(text);
    snprintf(text + used, sizeof text - used, "# secret; its public key is %s\n", key);
    bool done = write_file(path, SPAN_TEXT(text), false);
    explicit_bzero(text, sizeof text);
    return done;
}

static bool lock(struct authority *authority)
{
    int fd = open(authority->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    authority->lock = fd + 1;
    return (fd >= 0 && flock(fd, LOCK_EX) == 0) ||
           complain(authority->dir, strerror(errno), "the directory cannot be locked");
}

bool authority_write(const struct authority *authority, const struct credentials *credentials)
{
    char path[AUTHORITY_PATH_MAX], folder[AUTHORITY_PATH_MAX], copy[AUTHORITY_PATH_MAX];
    authority_path(authority, SPAN_TEXT(credentials->name), path);
    join(authority, "public", folder);
    snprintf(copy, sizeof copy, "%.2950s/%s.cred", folder, credentials->name);
    if (credentials_write(credentials, path) != ERR_NONE)
        return complain(path, strerror(errno), "sign the name again");
    bool is_done = credentials_are_public(credentials)
                       ? (mkdir(folder, 0755) == 0 || errno == EEXIST) &&
                             credentials_write(credentials, copy) == ERR_NONE
                       : unlink(copy) == 0 || errno == ENOENT || errno == ENOTDIR;
    return is_done || complain(copy, strerror(errno), "sign the name again");
}

/* ---- what was issued ------------------------------------------------------------------------- */

bool authority_next(struct span *rest, struct issued *line)
{
    while (rest->size > 0) {
        struct span text = span_take_until(rest, '\n'), words[LINE_WORDS];
        for (uint32_t i = 0; i < LINE_WORDS; i++)
            words[i] = span_take_until(&text, ' ');
        if (words[LINE_WORDS - 1].size == 0)
            continue;
        *line = (struct issued){
            span_is(words[0], "revoked"), words[1], words[2], words[3], words[LINE_WORDS - 1],
            span_take_until(&text, ' ')};
        return true;
    }
    return false;
}

static void index_lines(struct authority *authority)
{
    struct issued line;
    size_t count = 0;
    for (struct span rest = bytes_span(&authority->issued); authority_next(&rest, &line);)
        count++;
    authority->lines = bytes_resize(authority->lines, count + 1, sizeof line);
    authority->line_count = 0;
    for (struct span rest = bytes_span(&authority->issued); authority_next(&rest, &line);)
        authority->lines[authority->line_count++] = line;
}

bool authority_find(const struct authority *authority, struct span name, struct issued *line)
{
    for (size_t i = authority->line_count; i-- > 0;) {
        if (!span_equal(authority->lines[i].name, name))
            continue;
        *line = authority->lines[i];
        return true;
    }
    return false;
}

bool authority_is_newest(const struct authority *authority, const struct issued *line)
{
    const struct issued *later = line + 1, *end = authority->lines + authority->line_count;
    while (later < end && !span_equal(later->name, line->name))
        later++;
    return later == end;
}

const struct issued *authority_find_key(const struct authority *authority, struct span key,
                                        bool is_revoked)
{
    for (size_t i = 0; i < authority->line_count; i++) {
        const struct issued *line = &authority->lines[i];
        if ((line->revoked || !is_revoked) && span_equal(line->key, key))
            return line;
    }
    return NULL;
}

/* Where the line does not say, the credentials file was written when the certificate was signed. */
uint64_t authority_lifetime_s(const struct authority *authority, const struct issued *line,
                              uint64_t until)
{
    char path[AUTHORITY_PATH_MAX], digits[12] = "";
    struct stat file;
    if (line->lifetime.size > 0 && line->lifetime.size < sizeof digits) {
        memcpy(digits, line->lifetime.data, line->lifetime.size);
        return strtoull(digits, NULL, 10);
    }
    authority_path(authority, line->name, path);
    bool is_known = stat(path, &file) == 0 && file.st_mtime > 0 && (uint64_t)file.st_mtime < until;
    return is_known ? until - (uint64_t)file.st_mtime : 0;
}

void authority_add(struct authority *authority, const struct certificate *certificate,
                   struct span text, uint64_t lifetime_s)
{
    char line[256], key[KEY_TEXT_SIZE], end[AUTHORITY_END_SIZE];
    keys_print(certificate->key, key);
    authority_print_end(certificate->until, end);
    bool is_revoked = authority_find_key(authority, SPAN_TEXT(key), true) != NULL;
    snprintf(line, sizeof line, "%s %s %.*s %s %s ", is_revoked ? "revoked" : "valid",
             certificate_role_name(certificate->role), (int)certificate->name.size,
             (const char *)certificate->name.data, key, end);
    bytes_append_span(&authority->added, SPAN_TEXT(line));
    bytes_append_span(&authority->added, text);
    snprintf(line, sizeof line, " %llu\n", (unsigned long long)lifetime_s);
    bytes_append_span(&authority->added, SPAN_TEXT(line));
}

static void append_added(struct authority *authority)
{
    struct span text = bytes_span(&authority->issued);
    if (text.size > 0 && !span_ends_with(text, SPAN_TEXT("\n")))
        bytes_append(&authority->issued, "\n", 1);
    bytes_append_span(&authority->issued, bytes_span(&authority->added));
    bytes_clear(&authority->added);
    index_lines(authority);
}

/* The line comes first, so that it does not replace the newest one of the name. Its certificate is
 * signed with a key that no node trusts. */
void authority_add_lost(struct authority *authority, struct span name, const uint8_t key[KEY_SIZE],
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
    if (certificate_sign(&certificate, &untrusted, &text, &reason) != ERR_NONE)
        return;
    authority_add(authority, &certificate, bytes_span(&text), 0);
    bytes_append_span(&authority->added, bytes_span(&authority->issued));
    bytes_clear(&authority->issued);
    append_added(authority);
}

bool authority_save(struct authority *authority)
{
    char path[AUTHORITY_PATH_MAX];
    join(authority, "issued", path);
    append_added(authority);
    if (authority->issued.size > ISSUED_BYTES_MAX)
        return complain(path, "it would be larger than 64 MiB",
                        "remove the lines of expired certificates that were renewed");
    return write_file(path, bytes_span(&authority->issued), true);
}

bool authority_mark_revoked(struct authority *authority, struct span name, struct span key)
{
    SCOPED(bytes) marked = {0};
    struct span rest = bytes_span(&authority->issued);
    struct issued at;
    while (authority_next(&rest, &at)) {
        bool fits = span_equal(at.name, name) && (key.size == 0 || span_equal(at.key, key));
        struct span last = at.lifetime.size > 0 ? at.lifetime : at.certificate;
        const uint8_t *end = last.data + last.size;
        const char *state = at.revoked || fits ? "revoked " : "valid ";
        bytes_append_span(&marked, SPAN_TEXT(state));
        bytes_append(&marked, at.role.data, (size_t)(end - at.role.data));
        bytes_append(&marked, "\n", 1);
    }
    bytes_assign(&authority->issued, bytes_span(&marked));
    return authority_save(authority);
}

/* ---- the folder ------------------------------------------------------------------------------ */

static bool is_recorded(const struct authority *authority, struct span text)
{
    for (size_t i = authority->line_count; i-- > 0;)
        if (span_equal(authority->lines[i].certificate, text))
            return true;
    return false;
}

static void recover_file(struct authority *authority, const char *name)
{
    SCOPED(credentials) credentials = {0};
    SCOPED(bytes) body = {0};
    struct authorities own = {.count = 1};
    struct certificate certificate;
    char path[AUTHORITY_PATH_MAX], wrong[CREDENTIALS_WRONG_MAX];
    const char *reason;
    join(authority, name, path);
    if (credentials_read(&credentials, path, wrong) != ERR_NONE)
        return;
    struct span text = SPAN_TEXT(credentials.certificate);
    memcpy(own.at[0], authority->keys.public_key, SIGNING_KEY_SIZE);
    if (is_recorded(authority, text) ||
        certificate_verify(text, &own, &body, &reason) != ERR_NONE ||
        certificate_read(bytes_span(&body), &certificate, &reason) != ERR_NONE)
        return;
    struct issued line = {.name = certificate.name};
    authority_add(authority, &certificate, text,
                  authority_lifetime_s(authority, &line, certificate.until));
}

/* Earlier releases lost lines when they signed in parallel. */
static void recover_lines(struct authority *authority)
{
    DIR *dir = opendir(authority->dir);
    if (dir == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        if (span_ends_with(SPAN_TEXT(entry->d_name), SPAN_TEXT(".cred")))
            recover_file(authority, entry->d_name);
    closedir(dir);
    append_added(authority);
}

bool authority_open(struct authority *authority, const char *dir, bool locks)
{
    char signing[AUTHORITY_PATH_MAX], cluster[AUTHORITY_PATH_MAX], issued[AUTHORITY_PATH_MAX];
    *authority = (struct authority){.dir = dir};
    join(authority, "authority.key", signing);
    join(authority, "cluster.key", cluster);
    join(authority, "issued", issued);
    if (!read_signing_key(authority, signing) || (locks && !lock(authority)) ||
        !read_cluster_key(authority, cluster) || !read_file(issued, &authority->issued))
        return false;
    index_lines(authority);
    recover_lines(authority);
    return true;
}

bool authority_make(struct authority *authority, const char *dir, const char *cluster_key)
{
    char signing[AUTHORITY_PATH_MAX], cluster[AUTHORITY_PATH_MAX];
    *authority = (struct authority){.dir = dir};
    join(authority, "authority.key", signing);
    join(authority, "cluster.key", cluster);
    if (cluster_key == NULL)
        curve_keys_new(authority->cluster_public, authority->cluster_secret);
    else if (!take_cluster_key(authority, cluster_key))
        return false;
    if (mkdir(dir, 0700) != 0 && errno != EEXIST)
        return complain(dir, strerror(errno), "");
    return lock(authority) && write_signing_key(authority, signing) &&
           write_cluster_key(authority, cluster) && authority_save(authority);
}

void authority_close(struct authority *authority)
{
    signing_keys_close(&authority->keys);
    explicit_bzero(authority->cluster_secret, KEY_SIZE);
    bytes_close(&authority->issued);
    bytes_close(&authority->added);
    bytes_free(authority->lines);
    if (authority->lock > 0)
        close(authority->lock - 1);
    *authority = (struct authority){0};
}
