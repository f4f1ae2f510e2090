#include "delivery/source/source_tree.h"

#include "client/program/print_text.h"
#include "delivery/source/manifest_reader.h"
#include "delivery/source/path_pattern.h"
#include "common/clock.h"
#include "common/digest.h"
#include "common/text.h"
#include "common/utf8.h"
#include "delivery/format/split_file.h"
#include "protocol/log/change.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { CAUSES_MAX = 16, SHOWN_PER_CAUSE = 3 };

struct cause {
    const char *reason;
    size_t count;
};

struct walk {
    const struct source_options *options;
    struct source_tree *tree;
    const char *directory; /* the directory to publish, as the user spelled it */
    char *root;            /* the real path of `directory` */
    size_t prefix_size;
    /* The key of the current entry. For a directory, it ends in a slash. */
    char key[CHANGE_KEY_MAX + NAME_MAX + 2];
    /* The number of errors or warnings for each reason. Once the array is full, its last entry
     * counts all further reasons. */
    struct cause causes[CAUSES_MAX];
    struct string_table synced_private; /* real paths that `sync` has written as private */
    size_t rejected_count;
};

/* A directory that is being listed. */
struct level {
    const struct level *parent;
    const char *path; /* absolute, without symbolic links */
    mode_t readers; /* of S_IRGRP and S_IROTH, those who can get from the root to this directory */
};

static void report(struct walk *walk, const char *action, const char *reason)
{
    struct cause *cause = walk->causes;
    while (cause < &walk->causes[CAUSES_MAX - 1] && cause->count > 0 && cause->reason != reason)
        cause++;
    cause->reason = reason;
    if (++cause->count > SHOWN_PER_CAUSE)
        return;
    bool has_slash = walk->directory[strlen(walk->directory) - 1] == '/';
    fprintf(stderr, "changeagent: publish: %s ", action);
    print_escaped(stderr, SPAN_TEXT(walk->directory));
    fputs(has_slash ? "" : "/", stderr);
    print_escaped(stderr, SPAN_TEXT(walk->key + walk->prefix_size));
    fprintf(stderr, ": %s\n", reason);
}

static void reject(struct walk *walk, const char *reason)
{
    report(walk, "cannot publish", reason);
    walk->rejected_count++;
}

/* Returns a copy of the real path, or NULL with errno set. */
static char *resolve(const char *directory, const char *name)
{
    char joined[PATH_MAX + NAME_MAX + 2], real[PATH_MAX];
    path_join(joined, sizeof joined, directory, name);
    return realpath(joined, real) != NULL ? string_copy(real) : NULL;
}

/* Returns a copy of the entry's real path. The directory's path is already resolved, so a regular
 * file needs no call to realpath. */
static char *resolve_entry(const struct level *level, const struct dirent *entry)
{
    char joined[PATH_MAX + NAME_MAX + 2];
    if (entry->d_type != DT_REG || strcmp(level->path, "/") == 0)
        return resolve(level->path, entry->d_name);
    return string_copy(path_join(joined, sizeof joined, level->path, entry->d_name));
}

/* Returns `path` relative to `directory`, or NULL if it is outside that directory. Both are real
 * paths. */
static const char *path_below(const char *directory, const char *path)
{
    size_t size = strcmp(directory, "/") == 0 ? 0 : strlen(directory);
    if (strncmp(path, directory, size) != 0 || (path[size] != '/' && path[size] != '\0'))
        return NULL;
    return path + size + (path[size] == '/');
}

/* Returns why an entry that resolves to `path` cannot be published, or NULL. */
static const char *check_target(const struct walk *walk, const struct level *level,
                                const char *path)
{
    const char *inside = path_below(walk->root, path);
    if (inside == NULL && !walk->options->follows_links)
        return "the symbolic link leads outside the directory; --follow-links publishes its target";
    if (path_pattern_matches(".git", inside != NULL ? inside : path))
        return "the symbolic link leads into .git, which is never published";
    for (; level != NULL; level = level->parent)
        if (path_below(path, level->path) != NULL)
            return "the symbolic link leads to a directory that contains it";
    return NULL;
}

static char *copy_target_key(const struct walk *walk, const char *path)
{
    char key[CHANGE_KEY_MAX + 1];
    const char *inside = path_below(walk->root, path);
    if (inside == NULL || strcmp(inside, walk->key + walk->prefix_size) == 0)
        return NULL;
    int size = snprintf(key, sizeof key, "%.*s%s", (int)walk->prefix_size, walk->key, inside);
    return size <= CHANGE_KEY_MAX && utf8_is_valid(SPAN_TEXT(key)) ? string_copy(key) : NULL;
}

static void add_file(struct walk *walk, const char *path, const struct stat *status, mode_t readers)
{
    struct source_tree *tree = walk->tree;
    if (tree->count == tree->capacity) {
        tree->capacity = 2 * tree->capacity + 64;
        tree->files = bytes_resize(tree->files, tree->capacity, sizeof *tree->files);
    }
    bool is_public =
        path_pattern_any_matches(&walk->options->public_files, walk->key + walk->prefix_size);
    bool was_private =
        string_table_find(&walk->synced_private, SPAN_TEXT(path)) != STRING_TABLE_NONE;
    tree->has_world_readable = tree->has_world_readable || (readers & S_IROTH) != 0;
    tree->files[tree->count++] =
        (struct source_file){.key = string_copy(walk->key),
                             .path = string_copy(path),
                             .target_key = copy_target_key(walk, path),
                             .is_executable = (status->st_mode & S_IXUSR) != 0,
                             .is_private = was_private && !is_public,
                             .is_public = is_public,
                             .readers = readers,
                             .status = *status};
}

static void list_directory(struct walk *walk, const struct level *level);

static void visit_target(struct walk *walk, const struct level *level, const char *path)
{
    struct stat status;
    const char *reason = check_target(walk, level, path);
    if (reason != NULL)
        reject(walk, reason);
    else if (lstat(path, &status) != 0)
        reject(walk, strerror(errno));
    else if (S_ISDIR(status.st_mode)) {
        memcpy(walk->key + strlen(walk->key), "/", sizeof "/");
        mode_t enterers =
            (status.st_mode & S_IXGRP ? S_IRGRP : 0) | (status.st_mode & S_IXOTH ? S_IROTH : 0);
        list_directory(walk, &(struct level){level, path, level->readers & enterers});
    } else if (!S_ISREG(status.st_mode))
        reject(walk, "it is a device, a pipe or a socket; only regular files can be published");
    else if (status.st_size > SPLIT_FILE_BYTES_MAX)
        reject(walk, "it is larger than 256 MiB, the limit for a file with --large");
    else if (!walk->options->is_large &&
             (uint64_t)status.st_size > change_limits_default.change_bytes_max)
        reject(walk,
               "it is larger than 1 MiB, the limit for the value of a key; --large splits it");
    else
        add_file(walk, path, &status, level->readers & status.st_mode);
}

static void visit(struct walk *walk, const struct level *level, const struct dirent *entry)
{
    char *path = NULL;
    if (path_pattern_any_matches(&walk->options->excluded, walk->key + walk->prefix_size))
        return;
    if (!utf8_is_valid(SPAN_TEXT(entry->d_name)))
        reject(walk, "its name is not valid UTF-8, which a key must be; rename it");
    else if (strlen(walk->key) > CHANGE_KEY_MAX)
        reject(walk, "its key would be longer than 1024 bytes; shorten the path or the prefix");
    else if ((path = resolve_entry(level, entry)) == NULL)
        reject(walk, errno == ENOENT ? "it is a symbolic link to a file that does not exist"
                                     : strerror(errno));
    else
        visit_target(walk, level, path);
    bytes_free(path);
}

static bool is_skipped(const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, ".git") == 0;
}

/* Recognizes a Kubernetes volume by its ..data link. A mounted ConfigMap or Secret has its files in
 * a directory such as ..2026_01_01, to which the link ..data leads. The visible names are links
 * into that directory. */
static bool is_kubernetes_volume(DIR *directory)
{
    struct stat status;
    return fstatat(dirfd(directory), "..data", &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISLNK(status.st_mode);
}

/* The limit on the length of a key bounds the recursion. */
static void list_directory(struct walk *walk, const struct level *level)
{
    size_t size = strlen(walk->key), count = 0;
    DIR *directory = opendir(level->path);
    if (directory == NULL) {
        reject(walk, strerror(errno));
        return;
    }
    const struct dirent *entry;
    bool is_volume = is_kubernetes_volume(directory);
    for (errno = 0; (entry = readdir(directory)) != NULL; errno = 0) {
        if (is_skipped(entry->d_name) || (is_volume && strncmp(entry->d_name, "..", 2) == 0))
            continue;
        span_to_string(walk->key + size, sizeof walk->key - size, SPAN_TEXT(entry->d_name));
        visit(walk, level, entry);
        walk->key[size] = '\0';
        count++;
    }
    if (errno != 0)
        reject(walk, strerror(errno));
    else if (count == 0 && level->parent != NULL)
        report(walk, "warning: skipping",
               "an empty directory cannot be stored as a key; add a file to keep it");
    closedir(directory);
}

static int compare_files(const void *one, const void *other)
{
    return strcmp(((const struct source_file *)one)->key, ((const struct source_file *)other)->key);
}

/* Returns the first key that is not less than `key`, or an empty span. */
static struct span seek(const struct source_tree *tree, struct span key)
{
    size_t low = 0, high = tree->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (span_compare(SPAN_TEXT(tree->files[middle].key), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return SPAN_TEXT(low < tree->count ? tree->files[low].key : "");
}

/* Returns true if the file has changed since it was listed. The ctime is not compared, because
 * creating a hard link to an unchanged file also updates the ctime. */
static bool is_modified(const struct source_file *file)
{
    const struct stat *listed = &file->status;
    struct stat now;
    return lstat(file->path, &now) != 0 || now.st_ino != listed->st_ino ||
           now.st_mode != listed->st_mode || now.st_size != listed->st_size ||
           now.st_mtim.tv_sec != listed->st_mtim.tv_sec ||
           now.st_mtim.tv_nsec != listed->st_mtim.tv_nsec;
}

/* On failure, returns false with errno set. */
static bool digest_file(const char *path, struct digest *digest)
{
    uint8_t buffer[KiB(64)];
    struct digest_state state;
    ssize_t size;
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return false;
    digest_begin(&state, DIGEST_SIZE);
    while ((size = read(fd, buffer, sizeof buffer)) > 0)
        digest_add(&state, SPAN(buffer, (size_t)size));
    digest_end(&state, digest);
    close(fd);
    return size == 0;
}

static bool check_count(const struct walk *walk)
{
    if (!walk->options->is_large || walk->tree->count <= SOURCE_TREE_LARGE_FILES_MAX)
        return true;
    print_stderr("publish: nothing was written, because %s has %zu files, and the limit with "
                 "--large is %d; publish subdirectories separately, or use --in-parts if consumers "
                 "may see unfinished states",
                 walk->directory, walk->tree->count, SOURCE_TREE_LARGE_FILES_MAX);
    return false;
}

/* Marks the files that match `pattern` as private, and returns false if there are none. A symbolic
 * link is published as a copy of its target, so the pattern is also matched against the target's
 * path. */
static bool mark_private(const struct walk *walk, const char *pattern)
{
    bool has_matched = false;
    for (size_t i = 0; i < walk->tree->count; i++) {
        struct source_file *file = &walk->tree->files[i];
        const char *inside = path_below(walk->root, file->path);
        if (path_pattern_matches(pattern, file->key + walk->prefix_size) ||
            path_pattern_matches(pattern, inside != NULL ? inside : strrchr(file->path, '/') + 1))
            file->is_private = has_matched = true;
    }
    return has_matched;
}

/* If the pattern begins with a path that resolves to the published directory, returns the
 * equivalent pattern relative to that directory. Otherwise returns the pattern itself. */
static const char *strip_directory(const struct walk *walk, const char *pattern)
{
    char start[PATH_MAX], real[PATH_MAX];
    for (size_t size = strlen(pattern); size > 0; size--)
        if ((pattern[size] == '/' || pattern[size] == '\0') &&
            span_to_string(start, sizeof start, SPAN(pattern, size)) &&
            realpath(start, real) != NULL && strcmp(real, walk->root) == 0)
            return pattern[size] == '/' ? pattern + size : "*";
    return pattern;
}

static void apply_private_patterns(const struct walk *walk)
{
    for (uint32_t i = 0; i < walk->options->private_files.count; i++) {
        const char *written = walk->options->private_files.at[i];
        bool has_matched = mark_private(walk, written);
        walk->tree->private_patterns[i] = has_matched ? written : strip_directory(walk, written);
        if (has_matched || mark_private(walk, walk->tree->private_patterns[i]))
            continue;
        walk->tree->has_unmatched_pattern = true;
        print_stderr("publish: warning: --private '%s' matches no file; a pattern is a name, or a "
                     "path inside %s",
                     written, walk->directory);
    }
}

bool source_tree_open(struct source_tree *tree, const char *directory, const char *prefix,
                      const struct source_options *options)
{
    struct walk walk = {
        .options = options, .tree = tree, .directory = directory, .prefix_size = strlen(prefix)};
    span_to_string(walk.key, CHANGE_KEY_MAX + 1, SPAN_TEXT(prefix));
    walk.root = resolve(directory, ".");
    if (walk.root == NULL) {
        reject(&walk, strerror(errno));
    } else {
        random_fill(walk.synced_private.key, sizeof walk.synced_private.key);
        manifest_reader_list_private(walk.root, &walk.synced_private);
        list_directory(&walk, &(struct level){NULL, walk.root, S_IRGRP | S_IROTH});
    }
    if (walk.rejected_count == 0)
        apply_private_patterns(&walk);
    else
        print_stderr("publish: nothing was written, because %zu %s cannot be published; fix the "
                     "errors above, or use --exclude PATTERN",
                     walk.rejected_count, walk.rejected_count == 1 ? "entry" : "entries");
    string_table_close(&walk.synced_private);
    bytes_free(walk.root);
    if (tree->count > 0)
        qsort(tree->files, tree->count, sizeof *tree->files, compare_files);
    return walk.rejected_count == 0 && check_count(&walk);
}

void source_tree_close(struct source_tree *tree)
{
    for (size_t i = 0; i < tree->count; i++) {
        bytes_free(tree->files[i].key);
        bytes_free(tree->files[i].path);
        bytes_free(tree->files[i].target_key);
    }
    bytes_free(tree->files);
    *tree = (struct source_tree){0};
}

static int compare_key(const void *key, const void *file)
{
    return span_compare(*(const struct span *)key,
                        SPAN_TEXT(((const struct source_file *)file)->key));
}

const struct source_file *source_tree_find(const struct source_tree *tree, struct span key)
{
    return tree->count > 0
               ? bsearch(&key, tree->files, tree->count, sizeof *tree->files, compare_key)
               : NULL;
}

bool source_tree_has_key(const struct source_tree *tree, struct span key)
{
    return source_tree_find(tree, key) != NULL;
}

bool source_tree_digest(const struct source_tree *tree, bool deletes_missing, char hex[65])
{
    struct hash_state state;
    uint8_t hash[HASH_SIZE];
    hash_begin(&state);
    hash_add_u64(&state, deletes_missing);
    for (size_t i = 0; i < tree->count; i++) {
        const struct source_file *file = &tree->files[i];
        const uint8_t flags[] = {file->is_executable, file->is_private, file->is_public};
        struct digest digest;
        if (!digest_file(file->path, &digest)) {
            print_stderr("publish: cannot publish %s: %s", file->path, strerror(errno));
            return false;
        }
        hash_add_sized(&state, SPAN_TEXT(file->key));
        hash_add(&state, SPAN(flags, sizeof flags));
        hash_add(&state, digest_span(&digest));
    }
    hash_end(&state, hash);
    hex_encode(hash, sizeof hash, hex);
    return true;
}

bool source_file_sha256(const struct source_file *file, uint8_t hash[HASH_SIZE])
{
    uint8_t buffer[KiB(64)];
    struct sha256_state state;
    ssize_t size;
    int fd = open(file->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return false;
    sha256_begin(&state);
    while ((size = read(fd, buffer, sizeof buffer)) > 0)
        sha256_add(&state, SPAN(buffer, (size_t)size));
    sha256_end(&state, hash);
    close(fd);
    return size == 0;
}

const struct source_file *source_tree_find_modified(const struct source_tree *tree)
{
    for (size_t i = 0; i < tree->count; i++)
        if (is_modified(&tree->files[i]))
            return &tree->files[i];
    return NULL;
}

size_t source_tree_find_conflict(const struct source_tree *tree, struct span key)
{
    SCOPED(bytes) directory = {0};
    struct span name;
    if (split_file_parse_key(key, &name, NULL) != SPLIT_KEY_NONE &&
        !source_tree_has_key(tree, name))
        key = name;
    for (size_t size = 1; size < key.size; size++)
        if (key.data[size] == '/' &&
            span_equal(seek(tree, SPAN(key.data, size)), SPAN(key.data, size)))
            return size;
    bytes_append_span(&directory, key);
    bytes_append(&directory, "/", 1);
    return span_starts_with(seek(tree, bytes_span(&directory)), bytes_span(&directory)) ? key.size
                                                                                        : 0;
}
