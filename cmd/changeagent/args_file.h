/* args_file.h - the configuration file of sync, and the files of its systemd unit.
 *
 * The file has the format of common/options.h. Its section `sync` has a setting for each flag in
 * verbs.def, with underscores instead of dashes, and `directory` for the argument DIR. */
#ifndef CMD_CHANGEAGENT_ARGS_FILE_H
#define CMD_CHANGEAGENT_ARGS_FILE_H

#include "cmd/changeagent/args.h"

enum { ARGS_SETTING_SIZE = 40 };

/* Adds the settings of the file that --config or --instance names to `args->given`, except those
 * that a flag overrides. Returns false after reporting an error. */
bool args_file_read(struct args *args);

/* Writes the name that a flag has in the file, and returns it. */
const char *args_file_setting(const struct verb_row *flag, char name[ARGS_SETTING_SIZE]);

/* Returns true if `given` is the --consumer flag that the systemd unit passes. That value is only a
 * default, which the file may override. */
bool args_file_is_unit_default(const struct given_flag *given);

#endif
