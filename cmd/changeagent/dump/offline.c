/* offline.c - the verbs verify and salvage. Dumps are handled here; for the files of a node and for
 * backups, changeagent-storage is executed. */
#include "cmd/changeagent/backup_list.h"
#include "cmd/changeagent/dump/archive_dir.h"
#include "cmd/changeagent/dump/dump_salvage.h"
#include "cmd/changeagent/dump/dump_verify.h"
#include "client/program/exec.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/verbs.h"
#include "common/program_path.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static int exec_storage(const char *verb, const char *path, const char *word)
{
    return exec_program("changeagent-storage", (const char *const[]){verb, path, word, NULL});
}

static bool find_path(const struct args *args, struct stat *info)
{
    if (stat(args->words[0], info) == 0)
        return true;
    print_stderr("%s: '%s': %s", args->verb->name, args->words[0], strerror(errno));
    return false;
}

/* A backup has a manifest, the data directory of a node has none. */
static bool has_manifest(const char *directory)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/MANIFEST", directory);
    return access(path, F_OK) == 0;
}

static int verify_in_child(const char *backup)
{
    char program[PROGRAM_PATH_MAX];
    pid_t pid = 0;
    int status;
    printf("%s:\n", backup);
    fflush(stdout);
    int error = program_path("changeagent-storage", program) != ERR_NONE
                    ? errno
                    : exec_child((const char *const[]){program, "snapshot", backup, NULL}, NULL,
                                 NULL, NULL, &pid);
    if (error == 0 && waitpid(pid, &status, 0) == pid)
        return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SYSTEM;
    print_stderr("verify: changeagent-storage, which is part of the server, cannot be run: %s",
                 strerror(error != 0 ? error : errno));
    return EXIT_SYSTEM;
}

/* Continues after a failure. Corruption takes precedence over other exit codes. */
static int verify_backups(const struct backup_list *backups)
{
    int exit = EXIT_OK;
    size_t intact = 0;
    (void)signal(SIGCHLD, SIG_DFL);
    for (size_t i = 0; i < backups->count; i++) {
        int code = verify_in_child(backups->paths[i]);
        intact += code == EXIT_OK;
        exit = exit == EXIT_OK || code == EXIT_DAMAGED ? code : exit;
    }
    printf("%zu of %zu backups are intact\n", intact, backups->count);
    return exit;
}

static int verify_directory(const char *path)
{
    SCOPED(archive_dir) archive;
    SCOPED(backup_list) backups = {0};
    if (!archive_dir_open(&archive, "verify", path))
        return EXIT_USAGE;
    if (archive.count > 0)
        return dump_verify_archive(&archive);
    backup_list_open(&backups, path);
    if (backups.count > 0)
        return verify_backups(&backups);
    return exec_storage(has_manifest(path) ? "snapshot" : "verify", path, NULL);
}

int verb_verify(const struct args *args)
{
    struct stat info;
    if (!find_path(args, &info))
        return EXIT_USAGE;
    if (S_ISDIR(info.st_mode))
        return verify_directory(args->words[0]);
    if (dump_salvage_format(args->words[0]) != NULL)
        return dump_verify_file(args->words[0]);
    print_stderr(
        "verify: %s is neither the data directory of a node nor a backup, an archive or a dump",
        args->words[0]);
    return EXIT_USAGE;
}

int verb_salvage(const struct args *args)
{
    struct stat info;
    const struct dump_format *format = args->format != NULL ? dump_format_find(args->format) : NULL;
    if (!find_path(args, &info))
        return EXIT_USAGE;
    if (args->format != NULL && format == NULL) {
        print_stderr("salvage: %s: unknown format; --format takes ndjson or binary", args->format);
        return EXIT_USAGE;
    }
    const struct dump_format *from =
        S_ISREG(info.st_mode) ? dump_salvage_format(args->words[0]) : NULL;
    if (from != NULL)
        return dump_salvage(args->words[0], from, format != NULL ? format : from);
    return exec_storage("salvage", args->words[0], args->format);
}
