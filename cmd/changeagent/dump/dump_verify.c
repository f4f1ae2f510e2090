#include "cmd/changeagent/dump/dump_verify.h"

#include "cmd/changeagent/dump/dump_reader.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/verbs.h"
#include "common/progress.h"
#include "common/text.h"
#include "protocol/log/cursor.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct dump_verify {
    uint64_t changes, first_id, last_id; /* ids: 0 before there is one */
    uint8_t hash[HASH_SIZE];             /* of the last one */
};

/* The first change of a dump that does not begin at 1 cannot be checked by itself. The hash of the
 * next change covers it. */
static bool follows(const struct dump_verify *verify, const struct dump_record *record)
{
    return (verify->first_id == 0 && record->row.id > 1) ||
           dump_reader_follows(verify->last_id, verify->hash, record);
}

static void count_change(struct dump_verify *verify, const struct dump_record *record)
{
    verify->first_id = verify->first_id == 0 ? record->row.id : verify->first_id;
    verify->last_id = record->row.id;
    memcpy(verify->hash, record->hash, sizeof verify->hash);
    verify->changes++;
}

/* Reads and checks one change. Returns what is wrong with it, or NULL. */
static const char *verify_next(struct dump_verify *verify, struct dump_reader *reader, bool *done)
{
    struct dump_record record = {0};
    enum dump_reader_result result = dump_reader_next(reader, &record);
    const char *wrong = NULL;
    *done = result == DUMP_READER_DONE;
    if (result != DUMP_READER_CHANGE && result != DUMP_READER_DONE)
        wrong = reader->wrong;
    else if (result == DUMP_READER_CHANGE && !follows(verify, &record))
        wrong = dump_reader_why_not(verify->last_id, verify->hash, &record);
    else if (result == DUMP_READER_CHANGE)
        count_change(verify, &record);
    dump_parse_close(&record);
    return wrong;
}

static int verify_file(struct dump_verify *verify, const char *path)
{
    SCOPED(dump_reader) reader = {0};
    struct progress progress = {0};
    char position[DUMP_READER_POSITION_MAX];
    const char *wrong = NULL;
    bool done = false;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        print_stderr("verify: %s: %s", path, strerror(errno));
        return EXIT_SYSTEM;
    }
    dump_reader_open(&reader, file, NULL);
    while (!done && wrong == NULL) {
        wrong = verify_next(verify, &reader, &done);
        progress_show(&progress, verify->changes, 0, "changes");
    }
    progress_wipe(&progress);
    fclose(file);
    dump_reader_position(&reader, position);
    if (wrong == NULL)
        printf("ok   %s: %" PRIu64 " changes\n", path, reader.count);
    else
        printf("BAD  %s: %s: %s\n", path, position, wrong);
    return wrong == NULL ? EXIT_OK : reader.err == ERR_IO ? EXIT_SYSTEM : EXIT_DAMAGED;
}

static int report(const struct dump_verify *verify, int code)
{
    char hash[2 * HASH_SIZE + 1];
    hex_encode(verify->hash, HASH_SIZE, hash);
    printf("%s: %" PRIu64 " changes, ids %" PRIu64 " to %" PRIu64 ", hash %s\n",
           code == EXIT_OK ? "sound" : "damaged; proven so far", verify->changes, verify->first_id,
           verify->last_id, hash);
    return code;
}

int dump_verify_file(const char *path)
{
    struct dump_verify verify = {0};
    return report(&verify, verify_file(&verify, path));
}

int dump_verify_archive(const struct archive_dir *archive)
{
    struct dump_verify verify = {0};
    char path[ARCHIVE_PATH_MAX];
    int code = EXIT_OK;
    for (uint32_t i = 0; i < archive->count && code == EXIT_OK; i++)
        code = verify_file(&verify, archive_dir_file(archive, archive->first_ids[i], path));
    return report(&verify, code);
}
