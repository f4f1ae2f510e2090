/* drive.c - a storage is driven by commands: a scripted consensus that outlives it (drive.h).
 *
 *   drive RUN_DIR SEED
 *
 * Commands come by stdin, one a line, each answered by a line on stdout:
 *   go      a storage has been started: load, hold it to all it ever promised, then write
 *   check   the same without writing, and the whole log is read back
 *   life N  as go, but N batches only; a second line says when all of them are done, applied and
 *           durable in the state
 *   learn   as check, and every change is read as a client reads it and kept
 *   look    a storage whose files were damaged has been started: says `look VOTE SERVED REFUSED`.
 *           What it serves must be what was learned, and if it votes, nothing it promised may be
 *           missing
 *   write-values N, read-values
 *           give some keys new values of at least N bytes, or check that they are intact
 *   erase   erase the history up to those values, or continue that erasure
 *   halt    write no more; the answer says how far it got. It also ends a wait for a storage that
 *           died
 * A broken promise is answered by a line that begins with FAULT, and ends the drive. */
#include "tests/rigs/drive.h"

#include "common/log.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void start(struct drive *drive, bool writing)
{
    storage_links_close(drive);
    storage_links_open(drive);
    drive->reported_applied = 0;
    if (!storage_links_load(drive) ||
        (!writing && !storage_links_read_back(drive, 1, drive->last))) {
        printf("interrupted\n");
        return;
    }
    drive->balloted = drive->writing = writing;
    printf("loaded %llu applied %llu durable %llu\n", (unsigned long long)drive->last,
           (unsigned long long)drive->committed, (unsigned long long)drive->durable);
}

static void run_command(struct drive *drive, const char *line)
{
    unsigned long long batches = 0, bytes = 0;
    if (strncmp(line, "go", 2) == 0 || strncmp(line, "check", 5) == 0) {
        drive->mortal = false;
        start(drive, line[0] == 'g');
    } else if (sscanf(line, "life %llu", &batches) == 1) {
        drive->mortal = true;
        drive->left = batches;
        start(drive, true);
    } else if (strncmp(line, "learn", 5) == 0) {
        drive->mortal = false;
        start(drive, false);
        damaged_reads_commit(drive);
        damaged_reads_learn(drive);
    } else if (strncmp(line, "look", 4) == 0) {
        damaged_reads_check(drive);
    } else if (sscanf(line, "write-values %llu", &bytes) == 1) {
        eraser_write(drive, bytes);
    } else if (strcmp(line, "read-values\n") == 0) {
        eraser_check(drive);
    } else if (strcmp(line, "erase\n") == 0) {
        eraser_erase(drive);
    } else if (strncmp(line, "halt", 4) == 0) {
        for (int i = 0; i < 3 && drive->open; i++)
            loop_turn(&drive->loop, 0); /* promises that have arrived count */
        storage_links_close(drive);
        printf("halted acked %llu sent %llu stores %llu overwrites %llu\n",
               (unsigned long long)drive->acked, (unsigned long long)drive->last,
               (unsigned long long)drive->stores, (unsigned long long)drive->overwrites);
    } else {
        printf("what?\n");
    }
    fflush(stdout);
}

int main(int argc, char **argv)
{
    struct drive *drive = bytes_zeroed(1, sizeof *drive);
    struct pollfd commands = {.fd = STDIN_FILENO, .events = POLLIN};
    char line[64];
    if (argc != 3) {
        fprintf(stderr, "usage: drive RUN_DIR SEED\n");
        return 2;
    }
    log_open("drive", LOG_ERROR);
    setvbuf(stdin, NULL, _IONBF, 0);
    drive->run_dir = argv[1];
    drive->seed = strtoull(argv[2], NULL, 10);
    drive->sent = bytes_zeroed(DRIVE_INDEX_MAX + 1, sizeof *drive->sent);
    for (;;) {
        int asked = poll(&commands, 1, drive->writing ? 0 : 10);
        if (asked > 0) {
            if (fgets(line, sizeof line, stdin) == NULL)
                break;
            run_command(drive, line);
        }
        if (drive->open)
            loop_turn(&drive->loop, drive->writing ? 1 : 0);
        if (drive->writing) {
            writer_step(drive);
            if (drive->mortal && !drive->writing)
                writer_finish(drive);
        }
    }
    storage_links_close(drive);
    bytes_free(drive->sent);
    free(drive->replaced);
    bytes_free(drive);
    return 0;
}
