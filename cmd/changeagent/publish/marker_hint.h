/* marker_hint.h - tells the user how to finish a large publish that was interrupted and has left
 * its prefix marked as incomplete (see prefix_marker.h). */
#ifndef CMD_CHANGEAGENT_PUBLISH_MARKER_HINT_H
#define CMD_CHANGEAGENT_PUBLISH_MARKER_HINT_H

#include "delivery/publish/prefix_write.h"

/* Call marker_hint_begin before a write and marker_hint_end after it. If the write takes several
 * puts, SIGINT, SIGTERM and SIGHUP are caught between the two calls. The handler prints a hint that
 * the prefix may be incomplete, and re-raises the signal. The hint ends with "to finish it, "
 * followed by `remedy`. */
void marker_hint_begin(const struct prefix_write *write, const char *command, const char *remedy);
void marker_hint_end(void);

/* After a failed write, prints the hint prepared by marker_hint_begin if the prefix may still be
 * marked as incomplete. */
void marker_hint_print(const struct prefix_write *write, const struct prefix_outcome *outcome);

#endif
