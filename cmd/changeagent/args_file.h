/* args_file.h - reads the configuration file of the `sync` command, and checks the files that
 * configure its systemd unit.
 *
 * The configuration file has the format of common/options.h. Its section `sync` has a setting for
 * each flag in verbs.def, with underscores instead of dashes, and `directory` for the argument
 * DIR. */
#ifndef CMD_CHANGEAGENT_ARGS_FILE_H
#define CMD_CHANGEAGENT_ARGS_FILE_H

#include "cmd/changeagent/args.h"

enum { ARGS_SETTING_SIZE = 40 };

/* Reads the file selected by --config or --instance, and adds its settings to `args->given`.
 * Settings that a command-line flag overrides are skipped. Returns false after reporting an
 * error. */
bool args_file_read(struct args *args);

/* Converts a flag's name to its setting name (--keep-old becomes keep_old). Stores the result in
 * `name`, and returns `name`. */
const char *args_file_setting(const struct verb_row *flag, char name[ARGS_SETTING_SIZE]);

/* Returns true if `given` is the --consumer flag that the systemd unit passes. That value is only a
 * default, which the configuration file may override. */
bool args_file_is_unit_default(const struct given_flag *given);

#endif
