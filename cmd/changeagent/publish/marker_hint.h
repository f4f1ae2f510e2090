/* marker_hint.h - says how to finish a large publish that stops behind its marker. */
#ifndef CMD_CHANGEAGENT_PUBLISH_MARKER_HINT_H
#define CMD_CHANGEAGENT_PUBLISH_MARKER_HINT_H

#include "delivery/publish/prefix_write.h"

/* Calls prefix_write_run. If the write needs a marker, SIGINT, SIGTERM and SIGHUP meanwhile print
 * that the prefix may be incomplete, and then have their usual effect. `remedy` completes the
 * phrase "to finish it, ". */
void marker_hint_run(const struct prefix_write *write, const char *command, const char *remedy,
                     struct prefix_outcome *outcome);

/* Prints the hint of the last marker_hint_run if its failure may have left the marker. */
void marker_hint_print(const struct prefix_write *write, const struct prefix_outcome *outcome);

#endif
