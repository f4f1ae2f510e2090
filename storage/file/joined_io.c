#include "storage/file/joined_io.h"

#include "common/bytes.h"

#include <pthread.h>
#include <sqlite3.h>

enum {
    RUN_BYTES = 124 << 10, /* the unix VFS writes less than 128 KiB in one call */
    /* A read counts as sequential if it starts within this many bytes after the previous read. */
    NEAR_BYTES = 16 << 10,
};

/* https://www.sqlite.org/walformat.html and https://www.sqlite.org/fileformat2.html#walformat */
enum {
    FRAME_HEADER_SIZE = 24,
    /* The offset of the frame header field that is nonzero only in a commit frame. */
    FRAME_COMMIT_AT = 4,
    SHM_REGION_SIZE = 32 << 10,
    SHM_FRAMES_AT = 16,     /* mxFrame */
    SHM_ATTEMPTED_AT = 128, /* nBackfillAttempted */
};

/* A buffered copy of a contiguous range of a file. */
struct run {
    struct bytes bytes;
    sqlite3_int64 offset;
};

struct joined_file {
    sqlite3_file base;
    sqlite3_file *inner; /* the underlying file, allocated directly after this struct */
    bool is_wal;
    bool joins;                  /* adjacent writes are buffered and combined */
    bool has_shm;                /* a database with a WAL index in shared memory */
    bool ends_commit;            /* the next write is the page of a commit frame */
    sqlite3_int64 commit_offset; /* the file offset of the latest commit frame */
    struct run unwritten;
};

/* The state of the checkpoint that this thread is running. The WAL does not change during the
 * checkpoint, so the data read ahead stays valid. */
static _Thread_local struct {
    bool is_running;
    struct run ahead;
    sqlite3_int64 read_end;
} checkpoint;

static sqlite3_vfs *inner_vfs;

static struct joined_file *joined_of(sqlite3_file *file)
{
    return (struct joined_file *)file;
}

static sqlite3_file *inner_of(sqlite3_file *file)
{
    return joined_of(file)->inner;
}

static sqlite3_int64 end_of(const struct run *run)
{
    return run->offset + (sqlite3_int64)run->bytes.size;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Writes the buffered bytes. They are dropped even on failure, because SQLite then aborts the
 * transaction or the checkpoint. */
static int flush(sqlite3_file *file)
{
    struct run *run = &joined_of(file)->unwritten;
    sqlite3_file *inner = inner_of(file);
    int size = (int)run->bytes.size;
    bytes_clear(&run->bytes);
    return size > 0 ? inner->pMethods->xWrite(inner, run->bytes.data, size, run->offset)
                    : SQLITE_OK;
}

static int on_write(sqlite3_file *file, const void *data, int size, sqlite3_int64 offset)
{
    struct joined_file *joined = joined_of(file);
    struct run *run = &joined->unwritten;
    bool ends_commit = joined->ends_commit;
    bool continues = offset == end_of(run) && run->bytes.size + (size_t)size <= RUN_BYTES;
    int result = continues ? SQLITE_OK : flush(file);
    joined->ends_commit = false;
    if (result != SQLITE_OK)
        return result;
    if (run->bytes.size == 0)
        run->offset = offset;
    bytes_append(&run->bytes, data, (size_t)size);
    joined->ends_commit = joined->is_wal && size == FRAME_HEADER_SIZE &&
                          load_u32((const uint8_t *)data + FRAME_COMMIT_AT) != 0;
    if (joined->ends_commit) {
        /* After a cache spill, SQLite may end a commit by rewriting the frame headers. No page
         * follows the rewritten commit header, so it must be flushed immediately. */
        ends_commit = offset == joined->commit_offset;
        joined->commit_offset = offset;
    }
    return joined->joins && !ends_commit ? SQLITE_OK : flush(file);
}

static int on_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    int result = flush(file);
    return result != SQLITE_OK ? result : inner_of(file)->pMethods->xTruncate(inner_of(file), size);
}

static int on_sync(sqlite3_file *file, int flags)
{
    int result = flush(file);
    return result != SQLITE_OK ? result : inner_of(file)->pMethods->xSync(inner_of(file), flags);
}

static int on_file_size(sqlite3_file *file, sqlite3_int64 *size)
{
    int result = flush(file);
    return result != SQLITE_OK ? result : inner_of(file)->pMethods->xFileSize(inner_of(file), size);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Fills the read-ahead buffer from the WAL. An error only leaves the buffer empty, because SQLite
 * may not need the unreadable bytes. */
static void read_ahead(sqlite3_file *wal, sqlite3_int64 offset)
{
    struct run *run = &checkpoint.ahead;
    sqlite3_int64 end;
    bytes_clear(&run->bytes);
    run->offset = offset;
    if (wal->pMethods->xFileSize(wal, &end) != SQLITE_OK || end <= offset)
        return;
    int size = end - offset < RUN_BYTES ? (int)(end - offset) : RUN_BYTES;
    if (wal->pMethods->xRead(wal, bytes_reserve(&run->bytes, RUN_BYTES), size, offset) == SQLITE_OK)
        run->bytes.size = (size_t)size;
}

static bool contains(const struct run *run, sqlite3_int64 offset, int size)
{
    return offset >= run->offset && offset + size <= end_of(run);
}

static int on_read(sqlite3_file *file, void *data, int size, sqlite3_int64 offset)
{
    const struct run *run = &checkpoint.ahead;
    sqlite3_file *inner = inner_of(file);
    int result = flush(file);
    if (result != SQLITE_OK)
        return result;
    if (!joined_of(file)->is_wal || !checkpoint.is_running)
        return inner->pMethods->xRead(inner, data, size, offset);
    bool is_near = offset >= checkpoint.read_end && offset < checkpoint.read_end + NEAR_BYTES;
    checkpoint.read_end = offset + size;
    if (is_near && !contains(run, offset, size))
        read_ahead(inner, offset);
    if (!contains(run, offset, size))
        return inner->pMethods->xRead(inner, data, size, offset);
    memcpy(data, run->bytes.data + (offset - run->offset), (size_t)size);
    return SQLITE_OK;
}

/* ---- checkpoints ----------------------------------------------------------------------------- */

/* Returns true if the running checkpoint will copy the whole WAL. If a reader prevents that, the
 * checkpoint ends without a sync, so its writes must not be held back. */
static bool copies_whole_wal(const struct joined_file *database)
{
    volatile void *region = NULL;
    sqlite3_file *inner = database->inner;
    if (!database->has_shm ||
        inner->pMethods->xShmMap(inner, 0, SHM_REGION_SIZE, 0, &region) != SQLITE_OK ||
        region == NULL)
        return false;
    volatile const uint32_t *words = region;
    return words[SHM_ATTEMPTED_AT / sizeof *words] == words[SHM_FRAMES_AT / sizeof *words];
}

static int on_file_control(sqlite3_file *file, int operation, void *argument)
{
    if (operation == SQLITE_FCNTL_CKPT_START || operation == SQLITE_FCNTL_CKPT_DONE) {
        checkpoint.is_running = operation == SQLITE_FCNTL_CKPT_START;
        checkpoint.read_end = 0;
        bytes_close(&checkpoint.ahead.bytes);
        joined_of(file)->joins = checkpoint.is_running && copies_whole_wal(joined_of(file));
    }
    return inner_of(file)->pMethods->xFileControl(inner_of(file), operation, argument);
}

static int on_shm_map(sqlite3_file *file, int number, int size, int extend, volatile void **region)
{
    int result = inner_of(file)->pMethods->xShmMap(inner_of(file), number, size, extend, region);
    joined_of(file)->has_shm = result == SQLITE_OK;
    return result;
}

/* The result of the flush can be ignored: a checkpoint that still has unwritten pages when it
 * releases its locks has already failed. */
static int on_shm_lock(sqlite3_file *file, int offset, int count, int flags)
{
    (void)flush(file);
    return inner_of(file)->pMethods->xShmLock(inner_of(file), offset, count, flags);
}

/* ---- the other methods ----------------------------------------------------------------------- */

static int on_close(sqlite3_file *file)
{
    (void)flush(file);
    bytes_close(&joined_of(file)->unwritten.bytes);
    return inner_of(file)->pMethods->xClose(inner_of(file));
}

static int on_lock(sqlite3_file *file, int level)
{
    return inner_of(file)->pMethods->xLock(inner_of(file), level);
}

static int on_unlock(sqlite3_file *file, int level)
{
    return inner_of(file)->pMethods->xUnlock(inner_of(file), level);
}

static int on_check_reserved_lock(sqlite3_file *file, int *is_reserved)
{
    return inner_of(file)->pMethods->xCheckReservedLock(inner_of(file), is_reserved);
}

static int on_sector_size(sqlite3_file *file)
{
    return inner_of(file)->pMethods->xSectorSize(inner_of(file));
}

static int on_device_characteristics(sqlite3_file *file)
{
    return inner_of(file)->pMethods->xDeviceCharacteristics(inner_of(file));
}

static void on_shm_barrier(sqlite3_file *file)
{
    inner_of(file)->pMethods->xShmBarrier(inner_of(file));
}

static int on_shm_unmap(sqlite3_file *file, int deletes)
{
    joined_of(file)->has_shm = false;
    return inner_of(file)->pMethods->xShmUnmap(inner_of(file), deletes);
}

static const sqlite3_io_methods methods = {
    .iVersion = 2,
    .xClose = on_close,
    .xRead = on_read,
    .xWrite = on_write,
    .xTruncate = on_truncate,
    .xSync = on_sync,
    .xFileSize = on_file_size,
    .xLock = on_lock,
    .xUnlock = on_unlock,
    .xCheckReservedLock = on_check_reserved_lock,
    .xFileControl = on_file_control,
    .xSectorSize = on_sector_size,
    .xDeviceCharacteristics = on_device_characteristics,
    .xShmMap = on_shm_map,
    .xShmLock = on_shm_lock,
    .xShmBarrier = on_shm_barrier,
    .xShmUnmap = on_shm_unmap,
};

/* ---- the VFS --------------------------------------------------------------------------------- */

static int on_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags,
                   int *granted_flags)
{
    struct joined_file *joined = joined_of(file);
    bool is_wal = (flags & SQLITE_OPEN_WAL) != 0;
    if (!is_wal && (flags & SQLITE_OPEN_MAIN_DB) == 0)
        return inner_vfs->xOpen(inner_vfs, name, file, flags, granted_flags);
    *joined = (struct joined_file){
        .inner = (sqlite3_file *)(joined + 1), .is_wal = is_wal, .joins = is_wal};
    int result = inner_vfs->xOpen(inner_vfs, name, joined->inner, flags, granted_flags);
    file->pMethods = joined->inner->pMethods != NULL ? &methods : NULL;
    return result;
}

/* Registers a copy of the default VFS with xOpen replaced. The other methods of the unix VFS do not
 * depend on the struct that they are called with. */
static void register_vfs(void)
{
    static sqlite3_vfs vfs;
    inner_vfs = sqlite3_vfs_find(NULL);
    if (inner_vfs == NULL)
        /* SQLite is out of memory. joined_io_vfs() returns NULL, which selects the default VFS. */
        return;
    vfs = *inner_vfs;
    vfs.zName = "joined";
    vfs.szOsFile += (int)sizeof(struct joined_file);
    vfs.xOpen = on_open;
    (void)sqlite3_vfs_register(&vfs, 0);
}

const char *joined_io_vfs(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, register_vfs);
    return inner_vfs != NULL ? "joined" : NULL;
}
