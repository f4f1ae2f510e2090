/* salvage.h - the offline tool that recovers every intact change of a damaged node, or of a single
 * file.
 *
 * It reads and changes nothing. No node may run on the directory. A damaged dump is recovered by
 * the command line itself (cmd/changeagent/dump/dump_salvage.h). */
#ifndef STORAGE_OFFLINE_SALVAGE_H
#define STORAGE_OFFLINE_SALVAGE_H

#include "protocol/export/dump_format.h"

#include <stdio.h>

/* Writes the intact changes in a directory or a file as a dump to `out`, and a report to stderr.
 * Returns the exit code of salvage_main. */
int salvage_path(const char *path, const struct dump_format *format, FILE *out);

/* `changeagent-storage salvage DIR|FILE [FORMAT]`: writes the dump to stdout. Returns the exit
 * code: 0 nothing is missing, 113 something is missing, 112 the dump could not be written, 100 no
 * such file. */
int salvage_main(int argc, char **argv);

#endif
