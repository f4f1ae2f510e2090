#include "storage/offline/salvage.h"

#include "common/log.h"
#include "common/progress.h"
#include "common/service.h"
#include "common/text.h"
#include "protocol/log/cursor.h"
#include "storage/file/slow_delete.h"
#include "storage/offline/salvage_dump.h"
#include "storage/offline/salvage_file.h"
#include "storage/offline/salvage_records.h"
#include "storage/log/salvage_scan.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DEPTH_MAX = 4 };

struct salvage {
    struct salvage_records records;
    struct salvage_ids ids;
    struct salvage_keys keys;
    struct bytes states; /* paths of state.db files, each with its final zero */
    struct progress progress;
    struct salvage_file *files; /* stay open: `records` and `keys` point into them */
    uint32_t open_count, file_count;
    uint64_t bytes, unread_bytes, failed_files;
};

static void salvage_close(struct salvage *salvage)
{
    salvage_records_close(&salvage->records);
    salvage_ids_close(&salvage->ids);
    salvage_keys_close(&salvage->keys);
    bytes_close(&salvage->states);
    for (uint32_t i = 0; i < salvage->open_count; i++)
        salvage_file_close(&salvage->files[i]);
    bytes_free(salvage->files);
    *salvage = (struct salvage){0};
}

/* ---- files ----------------------------------------------------------------------------------- */

static void add_record(void *owner, struct span record, bool in_place)
{
    struct salvage *salvage = owner;
    salvage_records_add(&salvage->records, record, in_place);
}

static struct span read_file(struct salvage *salvage, const char *path)
{
    struct salvage_file file = {0};
    if (salvage_file_open(&file, path) != ERR_NONE) {
        fprintf(stderr, "%s: cannot be read\n", path);
        salvage->failed_files++;
        return (struct span){0};
    }
    if (file.bytes.size == 0) {
        salvage_file_close(&file);
        return (struct span){0};
    }
    if (file.unread_bytes > 0)
        fprintf(stderr, "%s: the disk failed to read %" PRIu64 " bytes\n", path, file.unread_bytes);
    salvage->unread_bytes += file.unread_bytes;
    salvage->bytes += file.bytes.size;
    salvage->files = bytes_resize(salvage->files, salvage->open_count + 1, sizeof *salvage->files);
    salvage->files[salvage->open_count++] = file;
    return file.bytes;
}

static void scan_file(struct salvage *salvage, const char *path)
{
    char wal_path[4096];
    snprintf(wal_path, sizeof wal_path, "%s-wal", path);
    struct span file = read_file(salvage, path), wal = read_file(salvage, wal_path);
    salvage_scan_bytes(file, add_record, salvage);
    salvage_scan_bytes(wal, add_record, salvage);
    salvage_scan_pages(file, wal, add_record, salvage);
    if (wal.size == 0)
        salvage_scan_pages((struct span){0}, file, add_record,
                           salvage); /* it may be a -wal itself */
    salvage_ids_add_index(&salvage->ids, path);
    salvage->file_count++;
    progress_show(&salvage->progress, salvage->bytes, 0, "bytes read");
}

static void add_state(struct salvage *salvage, const char *path)
{
    bytes_append(&salvage->states, path, strlen(path) + 1);
}

static bool exists_without(const char *path, const char *end)
{
    char base[4096];
    snprintf(base, sizeof base, "%.*s", (int)(strlen(path) - strlen(end)), path);
    return access(base, F_OK) == 0;
}

/* True: the file never contains entries, or is read together with the database beside it. */
static bool is_skipped(const char *path)
{
    static const char *const others[] = {"-shm",  ".index",   ".index.tmp",
                                         "/lock", "/ballast", SLOW_DELETE_SUFFIX};
    for (size_t i = 0; i < COUNT_OF(others); i++)
        if (span_ends_with(SPAN_TEXT(path), SPAN_TEXT(others[i])))
            return true;
    if (strstr(path, "/state.db") != NULL || strstr(path, "/ballot.db") != NULL)
        return true;
    return span_ends_with(SPAN_TEXT(path), SPAN_TEXT("-wal")) && exists_without(path, "-wal");
}

/* Returns true if `path` is a state that was set aside, and its node has begun another history. */
static bool is_abandoned(const char *path, const char *name)
{
    char own[4096 + 16], live[4096 + 16];
    struct apply_mark own_mark, live_mark;
    snprintf(own, sizeof own, "%s/state.db", path);
    snprintf(live, sizeof live, "%s/../state.db", path);
    return strcmp(name, "state.damaged") == 0 && state_file_mark(own, &own_mark) == ERR_NONE &&
           state_file_mark(live, &live_mark) == ERR_NONE && live_mark.history != 0 &&
           live_mark.history != own_mark.history && live_mark.history != own_mark.parent;
}

static void scan_directory(struct salvage *salvage, const char *directory, int depth);

static void scan_path(struct salvage *salvage, const char *path, const char *name, int depth)
{
    struct stat about;
    bool may_have_log = strcmp(name, "identity") != 0 && strcmp(name, "run") != 0;
    if (lstat(path, &about) != 0)
        return;
    if (is_abandoned(path, name))
        fprintf(stderr, "%s is left out, because it is of another history; salvage it alone\n",
                path);
    else if (S_ISDIR(about.st_mode) && may_have_log && depth < DEPTH_MAX)
        scan_directory(salvage, path, depth + 1);
    else if (strcmp(name, "state.db") == 0)
        add_state(salvage, path);
    else if (S_ISREG(about.st_mode) && !is_skipped(path))
        scan_file(salvage, path);
}

static void scan_directory(struct salvage *salvage, const char *directory, int depth)
{
    char path[4096];
    DIR *opened = opendir(directory);
    if (opened == NULL) {
        fprintf(stderr, "%s: %s\n", directory, strerror(errno));
        salvage->failed_files++;
        return;
    }
    salvage_ids_add_state(&salvage->ids, directory);
    for (struct dirent *at = readdir(opened); at != NULL; at = readdir(opened)) {
        if (at->d_name[0] == '.')
            continue;
        snprintf(path, sizeof path, "%s/%s", directory, at->d_name);
        scan_path(salvage, path, at->d_name, depth);
    }
    closedir(opened);
}

/* ---- changes that only state.db has ---------------------------------------------------------- */

/* True: no entry is missing, up to the last one that was applied. */
static bool has_whole_log(const struct salvage *salvage)
{
    size_t count = salvage->records.count;
    if (count == 0 || salvage->ids.mark.index == 0)
        return false;
    uint64_t last = salvage->records.at[count - 1].index;
    return last == count && last >= salvage->ids.mark.index;
}

static void scan_states(struct salvage *salvage)
{
    char wal_path[4096];
    const char *path = (const char *)salvage->states.data;
    const char *end = path + salvage->states.size;
    for (; path < end; path += strlen(path) + 1) {
        snprintf(wal_path, sizeof wal_path, "%s-wal", path);
        struct span file = read_file(salvage, path), wal = read_file(salvage, wal_path);
        salvage_keys_add(&salvage->keys, file, wal);
    }
    salvage_keys_sort(&salvage->keys);
}

/* ---- the report ------------------------------------------------------------------------------ */

static int report(const struct salvage *salvage, const struct salvage_dump *dump)
{
    char hash[2 * HASH_SIZE + 1];
    uint64_t applied = salvage->ids.mark.last_id;
    bool complete = dump->missing_records == 0 && dump->missing_changes == 0 &&
                    dump->without_id == 0 && salvage->unread_bytes == 0 &&
                    salvage->failed_files == 0 && dump->records > 0;
    hex_encode(dump->hash, HASH_SIZE, hash);
    fprintf(stderr, "%u files, %" PRIu64 " log entries, %" PRIu64 " changes", salvage->file_count,
            dump->records, dump->changes);
    if (dump->first_id > 0)
        fprintf(stderr, ", ids %" PRIu64 " to %" PRIu64 "%s%s", dump->first_id, dump->last_id,
                dump->has_hash ? ", hash " : "", dump->has_hash ? hash : "");
    fprintf(stderr, "\n%" PRIu64 " entries without effect, %" PRIu64 " replaced ones skipped\n",
            dump->no_effect, salvage->records.stale);
    if (applied > 0 && dump->last_id > applied)
        fprintf(stderr, "changes above id %" PRIu64 " may never have been acknowledged\n", applied);
    if (dump->kept > 0)
        fprintf(stderr, "%" PRIu64 " changes are no longer in the log, but were in state.db\n",
                dump->kept);
    if (dump->without_id > 0)
        fprintf(stderr, "%" PRIu64 " changes without id, because earlier ones are missing\n",
                dump->without_id);
    if (dump->without_hash > 0)
        fprintf(stderr, "%" PRIu64 " changes without hash\n", dump->without_hash);
    if (dump->records == 0)
        fprintf(stderr, "no log entries were found\n");
    fprintf(stderr, "%s: %" PRIu64 " log entries, %" PRIu64 " changes\n",
            complete ? "nothing is missing" : "missing", dump->missing_records,
            dump->missing_changes);
    if (dump->failed)
        return EXIT_STORAGE;
    return complete ? EXIT_DONE : EXIT_CORRUPTION;
}

static int write_dump(struct salvage *salvage, const struct dump_format *format, FILE *out)
{
    SCOPED(salvage_dump) dump = {0};
    salvage_records_sort(&salvage->records);
    if (!has_whole_log(salvage))
        scan_states(salvage);
    salvage_dump_open(&dump, &salvage->ids, &salvage->keys, format, out);
    for (size_t slot = 0; slot < salvage->records.count && !dump.failed; slot++) {
        salvage_dump_record(&dump, salvage_records_at(&salvage->records, slot));
        progress_show(&salvage->progress, slot, salvage->records.count, "entries written");
    }
    progress_wipe(&salvage->progress);
    salvage_dump_end(&dump);
    dump.failed = fflush(out) != 0 || dump.failed;
    return report(salvage, &dump);
}

int salvage_path(const char *path, const struct dump_format *format, FILE *out)
{
    SCOPED(salvage) salvage = {0};
    struct stat about;
    if (stat(path, &about) != 0) {
        fprintf(stderr, "changeagent: salvage: %s: %s\n", path, strerror(errno));
        return EXIT_CONFIG;
    }
    if (S_ISDIR(about.st_mode))
        scan_directory(&salvage, path, 0);
    else if (span_ends_with(SPAN_TEXT(path), SPAN_TEXT("state.db")))
        add_state(&salvage, path);
    else
        scan_file(&salvage, path);
    return write_dump(&salvage, format, out);
}

int salvage_main(int argc, char **argv)
{
    const struct dump_format *format = argc > 3 ? dump_format_find(argv[3]) : &dump_format_lines;
    if (argc < 3 || argc > 4 || argv[2][0] == '-' || format == NULL) {
        fprintf(stderr, "usage: changeagent salvage DIR|FILE > changes.ndjson\n");
        return EXIT_CONFIG;
    }
    log_open("salvage", LOG_ERROR);
    return salvage_path(argv[2], format, stdout);
}
