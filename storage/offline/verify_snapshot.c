#include "storage/offline/verify_snapshot.h"

#include "common/log.h"
#include "common/service.h"
#include "storage/snapshot/snapshot_dir.h"
#include "storage/snapshot/snapshot_stage.h"

#include <inttypes.h>
#include <stdio.h>

static int print_error(const char *directory, const char *name, enum err err)
{
    fprintf(stderr, "changeagent-storage: %s%s%s: %s\n", directory, name ? ": " : "",
            name ? name : "",
            err == ERR_NOT_FOUND ? "no MANIFEST: this is not a snapshot, or it was never finished"
            : err == ERR_CORRUPT ? "damaged: use another backup"
                                 : err_sentence(err));
    return err == ERR_IO ? EXIT_STORAGE : EXIT_CORRUPTION;
}

static void print_hex(const char *name, const uint8_t *bytes, size_t size)
{
    printf("%s ", name);
    for (size_t i = 0; i < size; i++)
        printf("%02x", bytes[i]);
    printf("\n");
}

static void print_snapshot(const struct snapshot_dir *snapshot)
{
    const struct manifest *manifest = &snapshot->manifest;
    print_hex("id", snapshot->id, HASH_SIZE);
    print_hex("cluster", manifest->cluster, sizeof manifest->cluster);
    printf("history %016" PRIx64 "\n", manifest->history);
    printf("log %" PRIu64 " to %" PRIu64 ", term %" PRIu64 "\n", manifest->first_index,
           manifest->index, manifest->term);
    printf("last id %" PRIu64 "\n", manifest->last_id);
    print_hex("chain", manifest->change_hash, HASH_SIZE);
    printf("%" PRIu32 " files, %" PRIu64 " bytes: whole\n", manifest->count, snapshot->size);
}

int verify_snapshot_main(int argc, char **argv)
{
    SCOPED(snapshot_dir) snapshot = {0};
    const char *name = NULL;
    if (argc != 3) {
        fprintf(stderr, "changeagent-storage: snapshot DIR\n");
        return EXIT_CONFIG;
    }
    log_open("storage", LOG_ERROR);
    enum err err = snapshot_dir_open(&snapshot, argv[2]);
    if (err == ERR_NONE)
        err = snapshot_dir_verify(&snapshot, &name);
    if (err == ERR_NONE)
        err = snapshot_stage_check(argv[2], &snapshot.manifest, &name);
    if (err != ERR_NONE)
        return print_error(argv[2], name, err);
    print_snapshot(&snapshot);
    return EXIT_DONE;
}
