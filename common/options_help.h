/* options_help.h - prints --help from the tables of options (options.h).
 *
 * The description of an option starts in a fixed column and continues there on further lines.
 * scripts/man-options and scripts/settings-page read this output. */
#ifndef COMMON_OPTIONS_HELP_H
#define COMMON_OPTIONS_HELP_H

#include "common/options.h"

/* Prints `about` verbatim, and then every flag with its value, range and default. `tables` ends
 * with NULL. */
void options_help_print(const struct option *const *tables, const char *program, const char *about);

/* Prints the options as they are written in the configuration file, except for the section `node`
 * and the options that the supervisor sets. */
void options_help_print_sections(const struct option *const *tables);

#endif
