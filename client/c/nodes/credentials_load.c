#include "client/c/nodes/credentials_load.h"

#include "client/private.h"
#include "protocol/log/certificate.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

static bool reject(char wrong[CREDENTIALS_WRONG_MAX], const char *path, const char *reason)
{
    snprintf(wrong, CREDENTIALS_WRONG_MAX, "%.200s: %s", path, reason);
    return false;
}

/* ---- renewals -------------------------------------------------------------------------------- */

/* Returns why the credentials do not work with this key, or NULL. */
static const char *find_fault(const struct credentials *credentials, const uint8_t key[KEY_SIZE],
                              uint64_t *until)
{
    SCOPED(bytes) body = {.soft = true};
    struct authorities authorities = {.count = credentials->authority_count};
    struct certificate certificate;
    const char *reason;
    memcpy(authorities.at, credentials->authorities, sizeof authorities.at);
    if (authorities.count == 0)
        return "it names no authority; create it again with `changeagent authority sign`";
    if (certificate_verify(SPAN_TEXT(credentials->certificate), &authorities, &body, &reason) !=
            ERR_NONE ||
        certificate_read(bytes_span(&body), &certificate, &reason) != ERR_NONE)
        return reason;
    if (memcmp(certificate.key, key, KEY_SIZE) != 0 ||
        memcmp(credentials->public_key, key, KEY_SIZE) != 0)
        return "it is for another key than the one in the key file";
    *until = certificate.until;
    return NULL;
}

/* A certificate that expires before the current certificate is rejected. Otherwise a rollback or a
 * restore could bring back an old credentials file, and lock the client out. */
const char *credentials_objection(const struct credentials *last, const struct credentials *next)
{
    uint64_t until = 0, last_until = 0;
    const char *fault = find_fault(next, last->public_key, &until);
    if (fault != NULL)
        return fault;
    if (credentials_add_authority(last, next))
        return "it names another authority";
    if (credentials_add_server_key(last, next))
        return "it names another cluster key";
    if (strcmp(next->certificate, last->certificate) != 0 &&
        find_fault(last, last->public_key, &last_until) == NULL && until < last_until)
        return "it expires before the certificate in use";
    return NULL;
}

static void renew(const char *path, struct credentials *last, char wrong[CREDENTIALS_WRONG_MAX])
{
    SCOPED(credentials) next = {0};
    if (credentials_read(&next, path, wrong) != ERR_NONE)
        return;
    const char *objection =
        credentials_are_public(&next) ? credentials_objection(last, &next) : "it contains a secret";
    if (objection != NULL)
        reject(wrong, path, objection);
    else
        *last = next;
}

/* ---- KEYFILE.cred ---------------------------------------------------------------------------- */

/* Saves the credentials in KEYFILE.cred. Several processes may share the key file, so it is locked
 * during the write. If another process holds the lock, the write is skipped, because that process
 * is already writing KEYFILE.cred. */
static void save(const struct credentials *credentials, const char *key_file, const char *path,
                 char wrong[CREDENTIALS_WRONG_MAX])
{
    int fd = open(key_file, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    bool is_busy = flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    if (!is_busy && credentials_write(credentials, path) != ERR_NONE && wrong[0] == '\0')
        snprintf(wrong, CREDENTIALS_WRONG_MAX, "%.200s: the renewal cannot be saved here: %s", path,
                 strerror(errno));
    close(fd);
}

static void forget_secret(struct credentials *credentials)
{
    explicit_bzero(credentials->secret_key, KEY_SIZE);
    credentials->has_secret = false;
}

/* Reads a trusted credentials file, which need not be a renewal of earlier credentials. Fails if
 * its certificate is not valid for the public key `key`. */
static enum err read_trusted(const char *path, const uint8_t key[KEY_SIZE], struct credentials *to,
                             char wrong[CREDENTIALS_WRONG_MAX])
{
    uint64_t until;
    wrong[0] = '\0';
    TRY(credentials_read(to, path, wrong));
    forget_secret(to);
    const char *fault = find_fault(to, key, &until);
    return fault == NULL || reject(wrong, path, fault) ? ERR_NONE : ERR_CONFIG;
}

static bool choose(const char *path, const char *key_file, const uint8_t key[KEY_SIZE],
                   const struct credentials *current, struct credentials *found,
                   char wrong[CREDENTIALS_WRONG_MAX])
{
    SCOPED(credentials) saved = {0};
    char saved_path[CREDENTIALS_PATH_MAX];
    snprintf(saved_path, sizeof saved_path, "%.4090s.cred", key_file);
    enum err err = read_trusted(saved_path, key, &saved, wrong);
    bool has_current = current != NULL && memcmp(current->public_key, key, KEY_SIZE) == 0;
    if (err != ERR_NONE && !has_current)
        return err == ERR_NOT_FOUND && read_trusted(path, key, found, wrong) == ERR_NONE;
    bool prefers_current =
        has_current && (err != ERR_NONE || credentials_objection(&saved, current) == NULL);
    *found = prefers_current ? *current : saved;
    forget_secret(found);
    wrong[0] = '\0';
    renew(path, found, wrong);
    if (err == ERR_NONE && strcmp(found->certificate, saved.certificate) != 0)
        save(found, key_file, saved_path, wrong);
    return true;
}

static bool load_with_key(const char *path, const char *key_file, const struct credentials *current,
                          struct credentials *found, char wrong[CREDENTIALS_WRONG_MAX])
{
    SCOPED(keys) keys = {0};
    if (credentials_read_key(keys.secret_key, key_file, wrong) != ERR_NONE)
        return false;
    curve_keys_complete(keys.public_key, keys.secret_key);
    bool has_found = choose(path, key_file, keys.public_key, current, found, wrong);
    memcpy(found->secret_key, keys.secret_key, KEY_SIZE);
    found->has_secret = true;
    return has_found;
}

bool credentials_load(const char *path, const char *key_file, const struct credentials *current,
                      struct credentials *found, char wrong[CREDENTIALS_WRONG_MAX])
{
    wrong[0] = '\0';
    if (key_file != NULL)
        return load_with_key(path, key_file, current, found, wrong);
    if (credentials_read(found, path, wrong) != ERR_NONE)
        return false;
    return found->has_secret ||
           reject(
               wrong, path,
               "it has no secret key, because the key was made elsewhere; give its key file too");
}

bool credentials_inspect(const char *path, const char *key_file, struct credentials_facts *facts)
{
    SCOPED(credentials) found = {0};
    _Static_assert(sizeof facts->reason == CREDENTIALS_WRONG_MAX, "the reason fits");
    if (!credentials_load(path, key_file, NULL, &found, facts->reason))
        return false;
    facts->is_server = strcmp(found.role, "server") == 0;
    facts->until_s = certificate_until(SPAN_TEXT(found.certificate));
    return true;
}
