/* publish_plan.c - compares the files of a `publish` with the keys, and decides what to write. */
#include "cmd/changeagent/publish/publish.h"

#include "client/program/print_text.h"
#include "common/clock.h"
#include "common/text.h"
#include "delivery/format/row_header.h"
#include "delivery/format/row_lock.h"
#include "delivery/format/split_file.h"
#include "delivery/source/file_row.h"
#include "delivery/source/path_pattern.h"

#include <inttypes.h>

enum { KEYS_SHOWN = 10 }; /* the maximum number of keys listed per kind of message */

static void add_difference(void *owner, const struct difference *difference, bool looks_secret)
{
    struct publish *publish = owner;
    const struct prefix_put put = {.deletion_headers = bytes_span(&publish->deletion_headers)};
    struct difference shown = *difference;
    struct change change;
    shown.may_be_private = difference->from == NULL && (publish->tree.has_unmatched_pattern ||
                                                        publish->deleted_private.count > 0);
    prefix_put_change(&put, difference, &change);
    prefix_command_add(&publish->command, &shown, &change, looks_secret);
}

/* Returns why a file looks secret, or NULL. A file that only its owner and group can read looks
 * secret only if some other file is world-readable; otherwise its mode may just reflect the
 * umask. */
static const char *sign_of_secret(const struct source_tree *tree, const struct source_file *file,
                                  const struct ca_row *row)
{
    if (file->readers == 0)
        return "is readable only by its owner";
    if (file->readers == S_IRGRP && tree->has_world_readable)
        return "is readable only by its owner and group";
    return row_has_private_key(row) ? "contains a private key" : NULL;
}

/* Rejects a file that looks secret but is marked neither private nor public. It does so even if the
 * key is up to date, so that a job does not begin to fail on the day when the secret changes. */
static bool check_marked(struct publish *publish, const struct source_file *file,
                         const struct ca_row *row)
{
    const char *sign =
        row_is_private(row) || file->is_public ? NULL : sign_of_secret(&publish->tree, file, row);
    if (sign != NULL && ++publish->bad_count <= KEYS_SHOWN)
        print_stderr("publish: cannot publish %s: it %s, but every user of a machine could read "
                     "it there; give --private PATTERN to protect it, or --public PATTERN if it "
                     "is no secret",
                     file->path, sign);
    return sign == NULL;
}

/* Returns true if one of `patterns` matches the key. A large file is stored as several part keys
 * and an index key; for those keys, the patterns are matched against the name of the file. */
static bool key_matches(const struct publish *publish, const struct source_list *patterns,
                        struct span key)
{
    char name[CHANGE_KEY_MAX + 1];
    span_to_string(name, sizeof name, split_file_name(key, strlen(publish->prefix)));
    return path_pattern_any_matches(patterns, name + strlen(publish->prefix));
}

/* Returns true if the key is exempt from --delete, because it is a lock or matches --exclude. */
static bool is_spared(const struct publish *publish, const struct ca_row *row)
{
    return row_is_lock(row) || key_matches(publish, &publish->options.excluded, SPAN_OF(row->key));
}

static void hash_value(const struct ca_row *row, uint8_t hash[HASH_SIZE])
{
    struct sha256_state state;
    sha256_begin(&state);
    sha256_add(&state, SPAN_OF(row->data));
    sha256_end(&state, hash);
}

/* Returns true if the key is private, and --delete will remove it. */
static bool is_private_deletion(const void *owner, const struct ca_row *row)
{
    const struct publish *publish = owner;
    struct span key = SPAN_OF(row->key), name = split_file_name(key, strlen(publish->prefix));
    return !source_tree_has_key(&publish->tree, name) && !is_spared(publish, row) &&
           (row_is_private(row) || key_matches(publish, &publish->options.private_files, key));
}

/* Adds the hash of the value to `deleted_private`. For the index key of a large file, adds the hash
 * of the whole file instead. */
static void note_private_deletion(struct publish *publish, const struct ca_row *row)
{
    SCOPED(split_index) index = {0};
    struct span key = SPAN_OF(row->key), name = split_file_name(key, strlen(publish->prefix));
    if (span_equal(name, key) || !split_index_decode(SPAN_OF(row->data), &index))
        hash_value(row, index.sha256);
    (void)string_table_add(&publish->deleted_private, SPAN(index.sha256, HASH_SIZE));
}

/* With --delete, scans the keys after `after` to complete `deleted_private`. Only the first call
 * scans. The scan is needed because a new file may be a renamed private file whose old key sorts
 * later, and so has not been visited yet. */
static enum ca_code look_ahead(struct publish *publish, const char *after)
{
    SCOPED(differences)
    ahead = {.ca = publish->target.ca,
             .prefix = publish->prefix,
             .after = after,
             .form = SCAN_KEYS,
             .from.point = publish->keys.from.point};
    const struct ca_row *row;
    enum ca_code code;
    if (!publish->flags->deletes_missing || publish->has_looked_ahead)
        return CA_OK;
    publish->has_looked_ahead = true;
    for (; (code = differences_peek(&ahead, &ahead.from, &row)) == CA_OK && row != NULL;
         ahead.from.next++) {
        if (!is_private_deletion(publish, row))
            continue;
        if ((code = differences_load(&ahead, is_private_deletion, publish, &row)) != CA_OK)
            break;
        note_private_deletion(publish, row);
    }
    return code;
}

/* Returns true if the file's content may have been moved from another key. Any new file qualifies.
 * With --delete, a symbolic link whose content has changed also qualifies, because the link may now
 * point to a new file. */
static bool may_be_moved(const struct publish *publish, const struct source_file *file,
                         const struct ca_row *current)
{
    uint8_t hash[HASH_SIZE], current_hash[HASH_SIZE];
    if (current == NULL || file->target_key == NULL || !publish->flags->deletes_missing)
        return current == NULL;
    hash_value(current, current_hash);
    return source_file_sha256(file, hash) && memcmp(hash, current_hash, HASH_SIZE) != 0;
}

static bool is_moved_private_file(const struct publish *publish, const struct source_file *file)
{
    uint8_t hash[HASH_SIZE];
    return publish->deleted_private.count > 0 && file->status.st_size > 0 &&
           source_file_sha256(file, hash) &&
           string_table_find(&publish->deleted_private, SPAN(hash, HASH_SIZE)) != STRING_TABLE_NONE;
}

static enum ca_code find_target_mark(struct publish *publish, const struct source_file *link,
                                     bool *is_private)
{
    const struct source_file *end = publish->tree.files + publish->tree.count;
    const char *keys[PRIVATE_HISTORY_BATCH];
    uint32_t count = 0;
    for (; link < end && count < PRIVATE_HISTORY_BATCH; link++)
        if (link->target_key != NULL)
            keys[count++] = link->target_key;
    return private_history_of_target(&publish->private_history, keys, count, is_private);
}

/* Decides whether a file is private. Unless --private or --public applies, a file that was private
 * stays private, even if it was moved, and a link is private if its target is. */
static enum ca_code find_mark(struct publish *publish, const struct source_file *file,
                              const struct ca_row *current, bool *is_private)
{
    *is_private = file->is_private || (!file->is_public && row_is_private(current));
    if (*is_private || file->is_public)
        return CA_OK;
    *is_private = may_be_moved(publish, file, current) && is_moved_private_file(publish, file);
    enum ca_code code = current == NULL && !*is_private
                            ? private_history_find(&publish->private_history, file->key, is_private)
                            : CA_OK;
    if (code != CA_OK || *is_private || file->target_key == NULL ||
        key_matches(publish, &publish->options.public_files, SPAN_TEXT(file->target_key)))
        return code;
    return find_target_mark(publish, file, is_private);
}

/* Returns true for a file named authority.key in a directory that also has a cluster.key. This
 * catches a user who publishes the whole directory of a certificate authority instead of its
 * subdirectory `public`. Publishing authority.key would let every machine sign certificates. */
static bool is_authority_key(const struct publish *publish, const struct source_file *file)
{
    const struct span key = SPAN_TEXT(file->key), name = SPAN_TEXT("/authority.key");
    SCOPED(bytes) sibling = {0};
    if (!span_ends_with(key, name))
        return false;
    bytes_append(&sibling, key.data, key.size - name.size);
    bytes_append_span(&sibling, SPAN_TEXT("/cluster.key"));
    return source_tree_has_key(&publish->tree, bytes_span(&sibling));
}

/* Checks for a certificate authority's signing key, and for a certificate that would lock its
 * client out. Returns the reason why the file must not be published, or NULL. */
static const char *find_hazard(const struct publish *publish, const struct source_file *file,
                               const struct ca_row *current, const struct ca_row *row)
{
    if (current == NULL && !row_is_private(row) && !file->is_public &&
        is_authority_key(publish, file))
        return "it is the key of an authority; publish the subdirectory public instead, or give "
               "--private";
    if (renewal_check_locks_out(current, row, publish->prefix))
        return "this certificate does not allow reading the prefix, so its client could not "
               "receive later renewals; sign it with --read-keys for every prefix, or delete its "
               "key first";
    return NULL;
}

/* Returns true if the write would overwrite a held lock. A key with a TTL is not treated as a lock
 * if its value equals the file; the write then makes the key permanent. */
static bool breaks_lock(const struct ca_row *current, unsigned parts)
{
    return row_has_lock_holder(current) &&
           (row_has_ttl(current) ? parts & DIFFERENCE_DATA : parts) != 0;
}

static void report_lock(struct publish *publish, const struct source_file *file,
                        const struct ca_row *current)
{
    if (++publish->bad_count <= KEYS_SHOWN)
        print_stderr("publish: cannot publish %s: its key is not overwritten, because %s; if no "
                     "program holds it, delete the key first",
                     file->path, row_lock_reason(current));
}

/* Warns if a file replaces a key that has a TTL but is not marked as a lock. The key may still be a
 * lock, because `changeagent lock` in 0.5.0 and earlier does not mark the keys that it creates. */
static void report_ttl(struct publish *publish, const struct source_file *file,
                       const struct ca_row *current)
{
    if (row_is_lock(current) && !row_has_lock_holder(current) && ++publish->ttl_count <= KEYS_SHOWN)
        print_stderr("publish: %s replaces a key that has a TTL, but is not marked as a lock",
                     file->path);
}

static enum ca_code plan_file(struct publish *publish, const struct source_file *file,
                              const struct ca_row *current)
{
    SCOPED(file_row) row = {0};
    bool is_private;
    report_ttl(publish, file, current);
    if (large_files_take_file(&publish->large, file, current)) {
        if (row_has_lock_holder(current))
            report_lock(publish, file, current);
        return CA_OK;
    }
    enum ca_code code =
        may_be_moved(publish, file, current) ? look_ahead(publish, file->key) : CA_OK;
    if (code == CA_OK)
        code = find_mark(publish, file, current, &is_private);
    if (code != CA_OK)
        return code;
    const char *fault = file_row_open(&row, file, is_private, current, &publish->options,
                                      &publish->target.batch.limits)
                            ? find_hazard(publish, file, current, &row.row)
                            : row.wrong;
    if (fault != NULL) {
        if (++publish->bad_count <= KEYS_SHOWN)
            print_stderr("publish: cannot publish %s: %s", file->path, fault);
    } else if (breaks_lock(current, row.parts)) {
        report_lock(publish, file, current);
    } else if (check_marked(publish, file, &row.row) && row.parts != 0) {
        const struct difference difference = {
            .key = SPAN_TEXT(file->key), .from = current, .to = &row.row, .parts = row.parts};
        renewal_check_add(&publish->renewals, publish->target.ca, file->path, current, &row.row);
        add_difference(publish, &difference, false);
    }
    return CA_OK;
}

static enum ca_code plan_large_file(struct publish *publish, const struct large_file *file)
{
    SCOPED(file_row) index = {0};
    struct ca_page *page = NULL;
    bool is_private;
    enum ca_code code = large_files_read_current(&publish->large, file, &page);
    const struct ca_row *current = page != NULL ? ca_page_row(page, 0) : NULL;
    if (code == CA_OK)
        code = find_mark(publish, file->source, current, &is_private);
    if (code == CA_OK && !large_files_add(&publish->large, file, current, is_private, &index)) {
        if (++publish->bad_count <= KEYS_SHOWN)
            print_stderr("publish: cannot publish %s: %s", file->source->path, index.wrong);
    } else if (code == CA_OK) {
        check_marked(publish, file->source, &index.row);
    }
    ca_page_close(page);
    return code;
}

static int plan_large_files(struct publish *publish)
{
    bool deletes_missing = publish->flags->deletes_missing;
    for (size_t i = 0; i < publish->large.count; i++)
        if (plan_large_file(publish, &publish->large.files[i]) != CA_OK)
            return args_fail(ca_last_error(publish->target.ca));
    publish->command.takes_over = deletes_missing;
    return source_tree_digest(&publish->tree, deletes_missing, publish->target.tree) ? EXIT_OK
                                                                                     : EXIT_REFUSED;
}

/* Reports an error if a private large file is replaced by a small file that would no longer be
 * private. The small file is planned before the large file's index key is read, so it can inherit
 * the private flag only through a lookup in the log. If the log was trimmed, the lookup finds
 * nothing, and the flag would be lost. */
static void check_lost_mark(struct publish *publish, const struct ca_row *index)
{
    char key[CHANGE_KEY_MAX + 1];
    struct span name;
    bool is_private = false;
    if (!row_is_private(index) ||
        split_file_parse_key(SPAN_OF(index->key), &name, NULL) != SPLIT_KEY_INDEX ||
        !source_tree_has_key(&publish->tree, name) ||
        large_files_find(&publish->large, name) != NULL ||
        key_matches(publish, &publish->options.private_files, name) ||
        key_matches(publish, &publish->options.public_files, name))
        return;
    span_to_string(key, sizeof key, name);
    if ((private_history_find(&publish->private_history, key, &is_private) != CA_OK ||
         !is_private) &&
        ++publish->bad_count <= KEYS_SHOWN)
        print_stderr("publish: cannot publish %s: it replaces a private large file; choose "
                     "--private or --public for it",
                     key);
}

/* Remembers `name`, and returns true if the previous call passed the same name. The caller uses
 * this to report a large file once, instead of once for each of its keys. */
static bool is_reported(struct publish *publish, struct span name)
{
    if (span_equal(name, bytes_span(&publish->reported)))
        return true;
    bytes_assign(&publish->reported, name);
    return false;
}

static void report_remaining_key(struct publish *publish, const struct ca_row *row)
{
    struct span key = SPAN_OF(row->key), name = split_file_name(key, strlen(publish->prefix));
    size_t conflict_size = source_tree_find_conflict(&publish->tree, key);
    bool is_lock = row_is_lock(row), is_split = name.size < key.size;
    if (is_reported(publish, name))
        return;
    if (conflict_size > 0) {
        if (++publish->bad_count <= KEYS_SHOWN)
            print_stderr("publish: %.*s would be both a file and a directory, which sync rejects; "
                         "delete the %s %.*s%s%s",
                         (int)conflict_size, (const char *)key.data,
                         is_split ? "keys under" : "key", (int)name.size, (const char *)name.data,
                         is_split ? "//" : "", is_spared(publish, row) ? "" : ", or give --delete");
    } else if ((is_lock || !is_spared(publish, row)) && ++publish->kept_count <= KEYS_SHOWN) {
        print_stderr("publish: keeping %.*s, which has no file%s%s", (int)name.size,
                     (const char *)name.data, is_lock ? ", because " : "; --delete would delete it",
                     is_lock ? row_lock_reason(row) : "");
    }
}

static void plan_key_without_file(struct publish *publish, const struct ca_row *row)
{
    struct span key = SPAN_OF(row->key);
    check_lost_mark(publish, row);
    if (prefix_markers_note(&publish->target.markers, key, row->id, SPAN_OF(row->data)) ||
        large_files_take_key(&publish->large, row))
        return;
    if (publish->flags->deletes_missing && !is_spared(publish, row)) {
        struct difference deletion = {.key = key, .from = row, .parts = DIFFERENCE_DATA};
        deletion.keeps_mark = key_matches(publish, &publish->options.private_files, key);
        if (is_private_deletion(publish, row))
            note_private_deletion(publish, row);
        add_difference(publish, &deletion, false);
    } else {
        report_remaining_key(publish, row);
    }
}

/* Looks up, in one batch, whether new files (files without an existing key) were private in the
 * past. The batch starts at file index `first`, and does not extend beyond the page of existing
 * keys that is currently loaded. */
static enum ca_code prefetch_marks(struct publish *publish, size_t first, bool has_keys)
{
    const struct ca_page *page = publish->keys.from.page;
    const char *keys[PRIVATE_HISTORY_BATCH];
    uint32_t count = 0, row = publish->keys.from.next;
    size_t next = first;
    while (next < publish->tree.count && count < PRIVATE_HISTORY_BATCH &&
           (!has_keys || row < ca_page_count(page))) {
        const struct source_file *file = &publish->tree.files[next];
        int order =
            has_keys ? span_compare(SPAN_OF(ca_page_row(page, row)->key), SPAN_TEXT(file->key)) : 1;
        if (order > 0 && !file->is_private && !file->is_public)
            keys[count++] = file->key;
        row += order <= 0;
        next += order >= 0;
    }
    publish->prefetched = next;
    return private_history_prefetch(&publish->private_history, keys, count);
}

/* Returns true if the plan uses a value of which the scan has only the digest. That is enough if
 * the file is the same, and for the part of a large file. A key that is kept needs nothing. */
static bool needs_value(const void *owner, const struct ca_row *row)
{
    const struct publish *publish = owner;
    struct span key = SPAN_OF(row->key), name;
    const struct source_file *file = source_tree_find(&publish->tree, key);
    SCOPED(file_row) local = {0};
    if (file != NULL)
        return !file_row_stands_for(&local, file, row);
    enum split_key kind = split_file_parse_key(key, &name, NULL);
    if (publish->release.stages[0] != '\0' || prefix_marker_is_key(key))
        return true;
    if (kind != SPLIT_KEY_NONE && (file = source_tree_find(&publish->tree, name)) != NULL)
        return !large_files_splits(&publish->large, file);
    return publish->flags->deletes_missing && !is_spared(publish, row);
}

/* Gives a row that has only a digest its value, if that is needed. If `file` has the same content,
 * the value is read from there into `local`. */
static enum ca_code complete_row(struct publish *publish, const struct source_file *file,
                                 struct file_row *local, const struct ca_row **row)
{
    if (file != NULL && file_row_stands_for(local, file, *row))
        *row = &local->row;
    else if (file != NULL || needs_value(publish, *row))
        return differences_load(&publish->keys, needs_value, publish, row);
    return CA_OK;
}

/* Walks the sorted files and the sorted existing keys together, and collects the changes to
 * write. */
static int plan_keys(struct publish *publish)
{
    const struct source_tree *tree = &publish->tree;
    for (size_t next = 0;;) {
        const struct ca_row *row;
        if (differences_peek(&publish->keys, &publish->keys.from, &row) != CA_OK)
            return args_fail(ca_last_error(publish->target.ca));
        if (row == NULL && next == tree->count)
            return EXIT_OK;
        int order = row == NULL ? 1
                    : next == tree->count
                        ? -1
                        : span_compare(SPAN_OF(row->key), SPAN_TEXT(tree->files[next].key));
        if (order <= 0 && publish->flags->base != NULL && row->id > publish->base.id &&
            (order == 0 || !row_is_lock(row)))
            return publish_base_report_change(publish, row->id, false, SPAN_OF(row->key));
        SCOPED(file_row) local = {0};
        if (order <= 0 &&
            complete_row(publish, order == 0 ? &tree->files[next] : NULL, &local, &row) != CA_OK)
            return args_fail(ca_last_error(publish->target.ca));
        if (order <= 0 && publish->release.stages[0] != '\0')
            release_fingerprint_add(&publish->release.fingerprint, row_for_digest(row));
        if (order > 0 && next >= publish->prefetched &&
            prefetch_marks(publish, next, row != NULL) != CA_OK)
            return args_fail(ca_last_error(publish->target.ca));
        if (order < 0)
            plan_key_without_file(publish, row);
        else if (plan_file(publish, &tree->files[next++], order == 0 ? row : NULL) != CA_OK)
            return args_fail(ca_last_error(publish->target.ca));
        publish->new_count += order > 0;
        publish->keys.from.next += order <= 0;
        progress_show(&publish->progress, next, tree->count, "files compared");
    }
}

static void report_counts(const struct publish *publish)
{
    if (publish->kept_count > KEYS_SHOWN)
        print_stderr("publish: keeping %" PRIu64 " more keys that have no file",
                     publish->kept_count - KEYS_SHOWN);
    renewal_check_warn(&publish->renewals);
    if (publish->bad_count > 0)
        print_stderr("publish: nothing was written, because %" PRIu64
                     " %s cannot be published; fix the errors above, or use --exclude PATTERN",
                     publish->bad_count, publish->bad_count == 1 ? "file" : "files");
}

/* Checks that no file was modified while the directory was read. Otherwise the put could mix the
 * files of two checkouts, or contain half of a file. */
static bool check_unmodified(const struct publish *publish)
{
    const struct source_file *file = source_tree_find_modified(&publish->tree);
    if (file != NULL)
        print_stderr("publish: nothing was written, because %s changed while the directory was "
                     "read; run the command again",
                     file->path);
    return file == NULL;
}

int publish_plan(struct publish *publish)
{
    publish->keys = (struct differences){.ca = publish->target.ca,
                                         .prefix = publish->prefix,
                                         .form = SCAN_DIGESTS,
                                         .from.point.id = publish->target.id};
    private_history_open(&publish->private_history, publish->target.ca, publish->prefix);
    random_fill(publish->deleted_private.key, sizeof publish->deleted_private.key);
    publish->large = (struct large_files){.target = &publish->target,
                                          .tree = &publish->tree,
                                          .options = &publish->options,
                                          .add = add_difference,
                                          .owner = publish};
    file_row_encode_headers(&publish->deletion_headers, false, false, publish->flags->plan.message);
    int exit = publish_base_check(publish);
    if (exit == EXIT_OK)
        exit = plan_keys(publish);
    if (exit == EXIT_OK && publish->flags->plan.is_large)
        exit = plan_large_files(publish);
    progress_wipe(&publish->progress);
    if (exit != EXIT_OK)
        return exit;
    report_counts(publish);
    if (publish->bad_count > 0)
        return EXIT_REFUSED;
    exit = prefix_command_show(&publish->command, stdout);
    if (exit != EXIT_OK)
        return exit;
    return check_unmodified(publish) ? publish_base_check_deletions(publish) : EXIT_REFUSED;
}
