/* marker_hint.h - tells the user how to finish a large publish that was interrupted and has left
 * its prefix marked as incomplete (see prefix_marker.h). */
#ifndef CMD_CHANGEAGENT_PUBLISH_MARKER_HINT_H
#define CMD_CHANGEAGENT_PUBLISH_MARKER_HINT_H

#include "delivery/publish/prefix_write.h"

/* If the write needs a marker, SIGINT, SIGTERM and SIGHUP between these two calls print that the
 * prefix may be incomplete, and then have their usual effect. `remedy` completes the phrase "to
 * finish it, ". */
void marker_hint_begin(const struct prefix_write *write, const char *command, const char *remedy);
void marker_hint_end(void);

/* Prints the hint of the last write if its failure may have left the marker. */
void marker_hint_print(const struct prefix_write *write, const struct prefix_outcome *outcome);

#endif
