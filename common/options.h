/* options.h - the options of a process, from one table: configuration file, flags, --help and the
 * log line at the start.
 *
 * The file is ZPL, with a section `node` for all processes and one section per process. The option
 * `heartbeat_ms` of section `consensus` is also the flag `--heartbeat-ms` of that process; a flag
 * overrides the file. An unknown name or a wrong value is ERR_CONFIG; stderr gets the full name of
 * the option, the line where known, and advice. After its first row, a table may name an option of
 * another process, whose section is otherwise ignored. */
#ifndef COMMON_OPTIONS_H
#define COMMON_OPTIONS_H

#include "common/err.h"

#include <stdint.h>

enum { OPTION_LIST_MAX = 16 };

enum option_kind {
    OPTION_TEXT,     /* const char *, UTF-8 */
    OPTION_PATH,     /* const char *; ~ and variables are refused, because nothing expands them */
    OPTION_U64,      /* uint64_t, min..max, in the unit that its name states (quantity.h) */
    OPTION_MB,       /* the same in MB, for a name that states no unit */
    OPTION_FLAG,     /* bool: yes or no */
    OPTION_ENDPOINT, /* const char *: tcp:// or ipc:// */
    OPTION_LIST,     /* struct option_list: the option can be repeated */
};

struct option_list {
    const char *at[OPTION_LIST_MAX];
    uint32_t count;
};

struct option {
    const char *section; /* "node" or the name of the process */
    const char *name;    /* as in the file: snake_case */
    enum option_kind kind;
    size_t offset;        /* in the struct of the process */
    const char *preset;   /* default value as text; NULL: none */
    uint64_t min, max;    /* OPTION_U64 */
    const char *sentence; /* NULL: it belongs to another program. It is accepted in the file and
                           * from the supervisor, which both serve other programs too. */
};

#define OPTION_END {0}

/* Fills `target` from the defaults, the file that --config names, and the flags in argv[1..].
 * `tables` ends with NULL. --help and --check-config set *done: the process has nothing else to do.
 * Texts in `target` are valid until options_release(). ERR_CONFIG. */
MUST_USE enum err options_read(const struct option *const *tables, const char *program,
                               const char *about, int argc, char **argv, void *target, bool *done);
void options_release(void);

/* True if this configuration file has the section. False also if it cannot be read. */
bool options_have_section(const char *path, const char *section);

/* Logs all options in one line, but none with `secret` in its name (X7). */
void options_log(const struct option *const *tables, const void *target);

#endif
