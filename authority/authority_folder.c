#include "authority/authority_folder.h"

#include "client/program/print_text.h"
#include "common/file.h"
#include "common/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 16384 };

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

/* ---- files ----------------------------------------------------------------------------------- */

static bool read_file(const char *path, struct bytes *text)
{
    const char *reason;
    return file_read(path, FILE_BYTES_MAX, 0, text, &reason) == ERR_NONE ||
           complain(path, reason, "create the directory with `changeagent authority new DIR`");
}

/* Creates a file, and fails if it exists. The text goes to a temporary file first, so that a full
 * disk does not leave a partial file. */
static bool write_file(const char *path, struct span text)
{
    if (access(path, F_OK) == 0)
        return complain(path, "it exists", "choose another directory");
    return file_replace(path, text, 0600, 0) == ERR_NONE || complain(path, strerror(errno), "");
}

/* Returns the encoded key at the start of a key file: the text up to the first whitespace. */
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
        "\n# secret: anyone who has this key can grant any access; keep it off the servers\n";
    SCOPED(bytes) text = {0};
    signing_keys_new(&authority->keys);
    base64url_encode(SPAN(authority->keys.secret, SIGNING_KEY_SIZE), &text);
    bytes_append_span(&text, SPAN_TEXT(note));
    return write_file(path, bytes_span(&text));
}

static bool read_cluster_key(struct authority *authority, const char *path)
{
    SCOPED(keys) keys = {0};
    if (keys_read_file(&keys, path) != ERR_NONE)
        return false; /* keys_read_file has logged the reason */
    memcpy(authority->cluster_public, keys.public_key, KEY_SIZE);
    memcpy(authority->cluster_secret, keys.secret_key, KEY_SIZE);
    return true;
}

/* Copies the cluster key from `from`, which is a server's credentials file or a key file. */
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
    bool done = write_file(path, SPAN_TEXT(text));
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

/* If `line` (a record in the list of issued certificates) has no lifetime, the lifetime is counted
 * from the modification time of the credentials file. */
uint64_t authority_lifetime_s(const struct authority *authority, const struct issued_line *line,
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

/* ---- the folder ------------------------------------------------------------------------------ */

static bool is_recorded(const struct authority *authority, struct span name, struct span text)
{
    const struct issued_line *line = issued_find(&authority->issued, name);
    while (line != NULL && !span_equal(line->certificate, text))
        line = line->older;
    return line != NULL;
}

/* Returns true if the file contains the newest certificate that `issued` records for its name.
 * Nearly every file does, and this check is much cheaper than parsing the file. */
static bool has_newest_certificate(const struct authority *authority, const char *file_name)
{
    char path[AUTHORITY_PATH_MAX];
    struct bytes text = {0};
    const char *reason;
    const struct issued_line *line =
        issued_find(&authority->issued, SPAN(file_name, strlen(file_name) - strlen(".cred")));
    join(authority, file_name, path);
    bool is_read =
        line != NULL && file_read(path, FILE_BYTES_MAX, FILE_NO_WAIT, &text, &reason) == ERR_NONE;
    bool has = false;
    for (struct span rest = bytes_span(&text); is_read && !has && rest.size > 0;)
        has = span_equal(span_take_until(&rest, '"'), line->certificate);
    file_wipe(&text);
    return has;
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
    if (certificate_verify(text, &own, &body, &reason) != ERR_NONE ||
        certificate_read(bytes_span(&body), &certificate, &reason) != ERR_NONE ||
        is_recorded(authority, certificate.name, text))
        return;
    struct issued_line line = {.name = certificate.name};
    issued_add(&authority->issued, &certificate, text,
               authority_lifetime_s(authority, &line, certificate.until));
}

/* Adds certificates from the *.cred files to the list of issued certificates, if the list lacks
 * them. Earlier releases could lose entries of the list when several commands signed in
 * parallel. */
static void recover_lines(struct authority *authority)
{
    DIR *dir = opendir(authority->dir);
    if (dir == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        if (span_ends_with(SPAN_TEXT(entry->d_name), SPAN_TEXT(".cred")) &&
            !has_newest_certificate(authority, entry->d_name))
            recover_file(authority, entry->d_name);
    closedir(dir);
    issued_merge(&authority->issued);
}

bool authority_open(struct authority *authority, const char *dir, bool locks)
{
    char signing[AUTHORITY_PATH_MAX], cluster[AUTHORITY_PATH_MAX];
    *authority = (struct authority){.dir = dir};
    join(authority, "authority.key", signing);
    join(authority, "cluster.key", cluster);
    if (!read_signing_key(authority, signing) || (locks && !lock(authority)) ||
        !read_cluster_key(authority, cluster) || !issued_open(&authority->issued, dir))
        return false;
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
           write_cluster_key(authority, cluster) && issued_save(&authority->issued, dir);
}

void authority_forget(struct authority *authority, struct span name)
{
    char path[AUTHORITY_PATH_MAX], copy[AUTHORITY_PATH_MAX];
    authority_path(authority, name, path);
    snprintf(copy, sizeof copy, "%.2900s/public/%.*s.cred", authority->dir, (int)name.size,
             (const char *)name.data);
    if ((unlink(copy) == 0 || errno == ENOENT) && (unlink(path) == 0 || errno == ENOENT))
        issued_remove(&authority->issued, name);
    else
        complain(path, strerror(errno), "it or its public copy cannot be removed");
}

void authority_close(struct authority *authority)
{
    signing_keys_close(&authority->keys);
    explicit_bzero(authority->cluster_secret, KEY_SIZE);
    issued_close(&authority->issued);
    if (authority->lock > 0)
        close(authority->lock - 1);
    *authority = (struct authority){0};
}
