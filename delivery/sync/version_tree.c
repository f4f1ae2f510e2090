#include "delivery/sync/version_tree.h"

#include "client/program/stop_signal.h"
#include "delivery/source/path_pattern.h"
#include "delivery/sync/file_name.h"
#include "delivery/sync/file_times.h"
#include "delivery/sync/flush_list.h"
#include "delivery/sync/joined_file.h"
#include "delivery/sync/overlay.h"
#include "delivery/sync/private_group.h"
#include "common/file.h"
#include "common/text.h"
#include "delivery/format/prefix_marker.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

/* Stores such as Consul mark a folder with an empty key that ends in a slash. Such a key gets no
 * file. */
#define IS_FILE "(substr(CAST(key AS BLOB), -1) != x'2f' OR length(data) > 0)"

/* Each query returns rows of a key and a flag that says whether the key has changed. The keys are
 * in byte order. */
static const char all_keys_sql[] = OVERLAY_SELECT("key, 1", IS_FILE) " ORDER BY key";
static const char marked_keys_sql[] =
    OVERLAY_SELECT("key, key IN changed", IS_FILE) " ORDER BY key";
static const char changed_keys_sql[] = "SELECT key, 1 FROM changed";

static const char content_sql[] = OVERLAY_SELECT(
    "data, " DATABASE_IS_EXECUTABLE ", " DATABASE_IS_PRIVATE, "key = ?1 AND " IS_FILE);

/* A pass over the keys. It is safe to close a zeroed struct. */
struct pass {
    struct sqlite_file *database;
    struct failure *failure;
    const struct file_modes *modes;
    size_t prefix_size;
    sqlite3_stmt *keys, *content;
    uint64_t verified_ns;
    const char *root; /* the path of `new_fd` */
    /* True if the tree is the temporary input of the render command. Its private files are not made
     * readable for --private-group. If the command copied such a file with cp, the copy would be
     * group-readable too, but would belong to a different group. */
    bool is_temporary;
    int live_fd, new_fd;
    struct flush_list written;
    struct touched_names *touched;
    /* The current key. `name` is the relative path of its file, and is valid only if there is no
     * `problem`. */
    struct span key;
    bool is_index; /* the key holds the index (the list of parts) of a large file */
    const char *problem;
    char name[PATH_MAX];
    struct bytes directory; /* directory of the previous file, with its last slash */
};

struct content {
    bool exists, is_private;
    struct span data; /* borrowed until the next content is read */
    mode_t mode;
    struct split_index index; /* for a large file, the list of its parts; replaces `data` */
    bool has_index;           /* `index` is valid */
};

/* ---- keys ------------------------------------------------------------------------------------ */

static enum err pass_open(struct pass *pass, struct local_copy *copy,
                          const struct file_modes *modes, const char *live, const char *sql)
{
    pass->database = &copy->database;
    pass->failure = copy->database.failure;
    pass->modes = modes;
    pass->prefix_size = strlen(copy->options.prefix);
    pass->live_fd = live != NULL ? open(live, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    TRY(sqlite_file_prepare(pass->database, copy->all_changed ? all_keys_sql : sql, &pass->keys));
    return sqlite_file_prepare(pass->database, content_sql, &pass->content);
}

static void pass_close(struct pass *pass)
{
    sqlite3_finalize(pass->keys);
    sqlite3_finalize(pass->content);
    if (pass->live_fd > 0)
        close(pass->live_fd);
    if (pass->new_fd > 0)
        close(pass->new_fd);
    flush_list_close(&pass->written);
    bytes_close(&pass->directory);
}

static void content_close(struct content *content)
{
    split_index_close(&content->index);
}

static enum err next_row(struct pass *pass, bool *has_key)
{
    if (stop_signal_received())
        return ERR_ABORTED;
    TRY(sqlite_file_next(pass->database, pass->keys, has_key));
    if (!*has_key)
        return ERR_NONE;
    pass->key = sqlite_file_column(pass->keys, 0);
    if (pass->key.size < pass->prefix_size || pass->key.size >= sizeof pass->name)
        return sqlite_file_check(pass->database, SQLITE_CORRUPT);
    return ERR_NONE;
}

static enum err find_value(struct pass *pass, bool *exists)
{
    sqlite3_reset(pass->content);
    TRY(sqlite_file_check(pass->database,
                          checkpoint_tables_bind_text(pass->content, 1, pass->key)));
    return sqlite_file_next(pass->database, pass->content, exists);
}

static enum err read_content(struct pass *pass, struct content *content)
{
    TRY(find_value(pass, &content->exists));
    if (content->exists) {
        content->data = sqlite_file_column(pass->content, 0);
        bool is_executable = sqlite3_column_int(pass->content, 1) != 0;
        content->mode = is_executable ? pass->modes->executable : pass->modes->plain;
        content->is_private = sqlite3_column_int(pass->content, 2) != 0;
        if (content->is_private)
            content->mode = private_group_mode(content->mode);
        content->has_index = pass->is_index && split_index_decode(content->data, &content->index);
    }
    return ERR_NONE;
}

/* Checks whether the current key is a claim: a marker key with which a writer has reserved the
 * prefix before changing any keys (see prefix_marker.h). */
static enum err is_claim(struct pass *pass, bool *result)
{
    bool exists = false;
    if (prefix_marker_is_key(pass->key))
        TRY(find_value(pass, &exists));
    *result = exists && !prefix_marker_decode(sqlite_file_column(pass->content, 0)).has_base;
    return ERR_NONE;
}

/* Advances to the next key, skipping claims and the parts of large files. */
static enum err next_key(struct pass *pass, bool *has_key)
{
    for (bool is_skipped = true; is_skipped;) {
        TRY(next_row(pass, has_key));
        if (!*has_key)
            break;
        struct span rest = SPAN(pass->key.data + pass->prefix_size,
                                pass->key.size - pass->prefix_size),
                    name;
        enum split_key kind = split_file_parse_key(rest, &name, NULL);
        pass->is_index = kind == SPLIT_KEY_INDEX;
        name = pass->is_index ? name : rest;
        pass->problem = prefix_marker_is_key(pass->key) ? "marks a large publish as incomplete"
                                                        : file_name_problem(name);
        span_to_string(pass->name, sizeof pass->name, name);
        TRY(is_claim(pass, &is_skipped));
        is_skipped = is_skipped || kind == SPLIT_KEY_PART;
    }
    return ERR_NONE;
}

/* ---- comparing ------------------------------------------------------------------------------- */

static bool has_bytes(int fd, struct span data)
{
    uint8_t buffer[KiB(64)];
    for (size_t done = 0; done < data.size;) {
        ssize_t size = read(fd, buffer, min_u64(sizeof buffer, data.size - done));
        if (size <= 0 || memcmp(buffer, data.data + done, (size_t)size) != 0)
            return false;
        done += (size_t)size;
    }
    return true;
}

static bool has_content(const struct pass *pass, int fd, uint64_t size,
                        const struct content *content)
{
    if (!pass->is_index)
        return size == content->data.size && has_bytes(fd, content->data);
    return content->has_index && size == content->index.size &&
           joined_file_equals(&content->index, fd);
}

/* A file that cannot be read counts as different, so that it is replaced. */
static bool equals_live_file(const struct pass *pass, const struct content *content)
{
    struct stat info;
    if (!content->exists)
        return fstatat(pass->live_fd, pass->name, &info, AT_SYMLINK_NOFOLLOW) != 0 ||
               S_ISDIR(info.st_mode);
    int fd = openat(pass->live_fd, pass->name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0)
        return false;
    bool is_equal = fstat(fd, &info) == 0 && info.st_mode == (S_IFREG | content->mode) &&
                    (!content->is_private || private_group_owns(&info)) &&
                    has_content(pass, fd, (uint64_t)info.st_size, content);
    close(fd);
    return is_equal;
}

/* ---- building -------------------------------------------------------------------------------- */

static enum err reject_key(const struct pass *pass, const char *problem, struct span key)
{
    SCOPED(bytes) shown = {0};
    for (size_t i = 0; i < key.size; i++)
        bytes_append_span(&shown, key.data[i] == '\0' ? SPAN_TEXT("\\0") : SPAN(key.data + i, 1));
    return failure_set(pass->failure, ERR_CONFIG, "a key %s: %.*s", problem, (int)shown.size,
                       shown.size > 0 ? (const char *)shown.data : "");
}

/* Reports, based on errno, why `name` could not be created. `name` is the file of the current key,
 * or one of that file's parent directories. */
static enum err fail_to_create(const struct pass *pass, const char *name)
{
    SCOPED(bytes) keys = {0};
    if (errno == ENAMETOOLONG || errno == EILSEQ)
        return reject_key(pass, "is not a valid name on this file system", pass->key);
    if (errno != EEXIST)
        return failure_set_errno(pass->failure, "create", name);
    bytes_append(&keys, pass->key.data, pass->prefix_size + strlen(name));
    bytes_append_span(&keys, SPAN_TEXT(" and "));
    bytes_append_span(&keys, pass->key);
    bool is_twice = pass->is_index && pass->key.data[pass->prefix_size + strlen(name) + 1] == '/';
    return reject_key(pass,
                      is_twice ? "conflicts with a large file" : "is both a file and a directory",
                      bytes_span(&keys));
}

/* Creates the parent directories that the current file does not share with the previous file.
 * Comparing with the previous file is enough, because keys arrive in byte order, so the keys of a
 * directory are adjacent. A file with the same name as a directory sorts first, so mkdirat()
 * detects that conflict. */
static enum err create_directories(struct pass *pass)
{
    char *name = pass->name;
    size_t size = 0;
    for (char *slash = strchr(name, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        size = (size_t)(slash - name) + 1;
        if (span_starts_with(bytes_span(&pass->directory), SPAN(name, size)))
            continue;
        *slash = '\0';
        if (mkdirat(pass->new_fd, name, pass->modes->directory) != 0)
            return fail_to_create(pass, name);
        flush_list_add(&pass->written, name);
        touched_names_add(pass->touched, name);
        *slash = '/';
    }
    bytes_clear(&pass->directory);
    bytes_append(&pass->directory, name, size);
    return ERR_NONE;
}

static enum err write_content(struct pass *pass, const struct content *content, int fd)
{
    if (!pass->is_index)
        return file_write_all(fd, content->data)
                   ? ERR_NONE
                   : failure_set_errno(pass->failure, "write", pass->name);
    if (!content->has_index)
        return reject_key(pass, "is not a valid index of a large file", pass->key);
    struct span name = SPAN(pass->key.data, pass->prefix_size + strlen(pass->name));
    return joined_file_write(pass->database, name, &content->index, fd);
}

static enum err write_file(struct pass *pass, const struct content *content)
{
    char path[2 * PATH_MAX];
    mode_t mode = content->is_private ? content->mode & S_IRWXU : content->mode;
    int fd = openat(pass->new_fd, pass->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0)
        return fail_to_create(pass, pass->name);
    enum err err = write_content(pass, content, fd);
    if (close(fd) != 0 && err == ERR_NONE)
        return failure_set_errno(pass->failure, "write", pass->name);
    TRY(err);
    if (content->is_private && !pass->is_temporary &&
        !private_group_share(path_join(path, sizeof path, pass->root, pass->name)))
        return failure_set_errno(pass->failure, "give --private-group the file", pass->name);
    flush_list_add(&pass->written, pass->name);
    return ERR_NONE;
}

static bool link_live_file(const struct pass *pass)
{
    return linkat(pass->live_fd, pass->name, pass->new_fd, pass->name, 0) == 0;
}

static bool is_live_file_untouched(const struct pass *pass)
{
    struct stat info;
    if (fstatat(pass->live_fd, pass->name, &info, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    return file_time_is_before(info.st_mtim, pass->verified_ns) &&
           (info.st_mode == (S_IFREG | pass->modes->plain) ||
            info.st_mode == (S_IFREG | pass->modes->executable));
}

/* Adds the file of the current key, as a hard link if possible. If linking fails, for example
 * because the live file was removed, the file is written again. */
static enum err add_file(struct pass *pass)
{
    SCOPED(content) content = {0};
    if (pass->problem != NULL)
        return reject_key(pass, pass->problem, pass->key);
    TRY(create_directories(pass));
    bool has_live = pass->live_fd >= 0, has_changed = sqlite3_column_int(pass->keys, 1) != 0;
    if (has_live && !has_changed && is_live_file_untouched(pass) && link_live_file(pass))
        return ERR_NONE;
    touched_names_add(pass->touched, pass->name);
    TRY(read_content(pass, &content));
    if (!content.exists)
        return sqlite_file_check(pass->database, SQLITE_CORRUPT);
    if (has_live && equals_live_file(pass, &content) && link_live_file(pass))
        return ERR_NONE;
    return write_file(pass, &content);
}

static enum err add_files(struct pass *pass, const char *path)
{
    pass->root = path;
    if (mkdir(path, pass->modes->directory) == 0)
        pass->new_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (pass->new_fd <= 0)
        return failure_set_errno(pass->failure, "create", path);
    for (bool has_key = true; has_key;) {
        TRY(next_key(pass, &has_key));
        TRY(has_key ? add_file(pass) : ERR_NONE);
    }
    return ERR_NONE;
}

/* ---- the public functions -------------------------------------------------------------------- */

enum err version_tree_count(struct local_copy *copy, uint64_t *files)
{
    SCOPED(pass) pass = {0};
    TRY(pass_open(&pass, copy, NULL, NULL, all_keys_sql));
    for (*files = 0;; ++*files) {
        bool has_key;
        TRY(next_key(&pass, &has_key));
        if (!has_key)
            return ERR_NONE;
    }
}

enum err version_tree_differs(struct local_copy *copy, const struct file_modes *modes,
                              const char *live, const struct source_list *ignored, bool *differs)
{
    SCOPED(pass) pass = {0};
    TRY(pass_open(&pass, copy, modes, live, changed_keys_sql));
    *differs = pass.live_fd < 0;
    while (!*differs) {
        SCOPED(content) content = {0};
        bool has_key;
        TRY(next_key(&pass, &has_key));
        if (!has_key)
            break;
        if (ignored != NULL && path_pattern_any_matches(ignored, pass.name))
            continue;
        TRY(read_content(&pass, &content));
        *differs = pass.problem != NULL ? content.exists : !equals_live_file(&pass, &content);
    }
    return ERR_NONE;
}

enum err version_tree_write(struct local_copy *copy, const struct file_modes *modes,
                            const char *path)
{
    SCOPED(pass) pass = {.is_temporary = true, .touched = &(struct touched_names){0}};
    TRY(pass_open(&pass, copy, modes, NULL, all_keys_sql));
    return add_files(&pass, path);
}

enum err version_tree_build(struct local_copy *copy, const struct file_modes *modes,
                            const char *live, uint64_t verified_ns, const char *path,
                            struct touched_names *touched)
{
    SCOPED(pass) pass = {.verified_ns = verified_ns, .touched = touched};
    TRY(pass_open(&pass, copy, modes, live, marked_keys_sql));
    TRY(add_files(&pass, path));
    flush_list_add(&pass.written, ".");
    flush_list_add(&pass.written, "..");
    if (!flush_list_sync(&pass.written, pass.new_fd))
        return failure_set_errno(pass.failure, "sync", path);
    return ERR_NONE;
}
