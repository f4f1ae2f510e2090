#include "supervisor/restore_step.h"

#include "common/log.h"
#include "common/service.h"
#include "common/text.h"
#include "supervisor/child.h"
#include "supervisor/command_line.h"

#include <stdio.h>
#include <unistd.h>

enum { PATH_BYTES_MAX = PATH_MAX + 64, HISTORY_TEXT_SIZE = 17 };

static enum err restore_err(int code)
{
    switch (code) {
    case EXIT_DONE:
        return ERR_NONE;
    case EXIT_CONFIG:
        return ERR_CONFIG;
    case EXIT_CORRUPTION:
        return ERR_CORRUPT;
    case EXIT_STORAGE:
        return ERR_IO;
    case EXIT_NOSPACE:
        return ERR_NOSPACE;
    default:
        return ERR_SYSTEM;
    }
}

static bool exists(const char *data, const char *name)
{
    char path[PATH_BYTES_MAX];
    return access(path_join(path, sizeof path, data, name), F_OK) == 0;
}

/* Reads the id of the log's history from the first lines of the backup's MANIFEST
 * (storage/snapshot/manifest.h). */
static bool read_history(const char *backup, char history[HISTORY_TEXT_SIZE])
{
    char path[PATH_BYTES_MAX];
    snprintf(path, sizeof path, "%s/MANIFEST", backup);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false;
    int count = fscanf(file, "%*[^\n] cluster %*s history %16s", history);
    fclose(file);
    return count == 1;
}

/* Checks that no configured server is serving a different history than the backup's. Runs both
 * changeagent-consensus, which knows the members listed in the configuration, and
 * changeagent-discovery, which knows all other servers. */
static enum err ask_servers(const struct config *config, const char *data)
{
    static const char *const names[] = {"consensus", "discovery"};
    char history[HISTORY_TEXT_SIZE];
    if (!read_history(config->restore, history))
        return ERR_NONE; /* changeagent-storage will reject the backup, and say why */
    for (uint32_t i = 0; i < COUNT_OF(names); i++) {
        const struct command command = {.config = config,
                                        .name = names[i],
                                        .data = data,
                                        .checks = {"--backup-history", history},
                                        .is_quiet = true};
        int code = 0;
        TRY(command_line_run(&command, &code));
        TRY(restore_err(code));
    }
    return ERR_NONE;
}

static enum err run_storage(const struct config *config, const char *data)
{
    char program[PATH_BYTES_MAX], from[PATH_MAX], to[PATH_MAX];
    char verb[] = "restore", once[] = "--once";
    bool is_once = config->restore_only && !config->unless_restored;
    int code = 0;
    snprintf(program, sizeof program, "%s/changeagent-storage", config->bin_dir);
    snprintf(from, sizeof from, "%s", config->restore);
    snprintf(to, sizeof to, "%s", data);
    TRY(child_run((char *[]){program, verb, to, from, is_once ? once : NULL, NULL}, &code));
    return restore_err(code);
}

enum err restore_step_run(const struct config *config, const char *data)
{
    bool is_unfinished = exists(data, "restoring");
    if (config->restore == NULL && is_unfinished) {
        log_error("restore_unfinished", kv_text("data", data),
                  kv_text("advice", "a restore has failed or was interrupted: repeat it with "
                                    "--restore-only, or empty the data directory"));
        return ERR_CONFIG;
    }
    if (config->restore == NULL)
        return ERR_NONE;
    if (is_unfinished || !exists(data, "ballot.db"))
        TRY(ask_servers(config, data));
    return run_storage(config, data);
}
