/* dump_salvage.h - recovers the intact changes of a truncated or damaged dump.
 *
 * The hash of a change can be checked only if the change before it is there. A change whose
 * predecessor is missing is recovered as well, and counted as one that cannot be proven. */
#ifndef CMD_CHANGEAGENT_DUMP_DUMP_SALVAGE_H
#define CMD_CHANGEAGENT_DUMP_DUMP_SALVAGE_H

#include "protocol/export/dump_format.h"

/* Returns the format of the dump that the file contains, also if its beginning is damaged. NULL:
 * the file is not a dump. */
const struct dump_format *dump_salvage_format(const char *path);

/* Reads a dump of the format `from`, writes its intact changes to stdout in the format `to`, and
 * reports on stderr what is missing. Returns EXIT_OK if nothing is, EXIT_DAMAGED if something is,
 * or EXIT_SYSTEM if a file cannot be read or written. */
int dump_salvage(const char *path, const struct dump_format *from, const struct dump_format *to);

#endif
