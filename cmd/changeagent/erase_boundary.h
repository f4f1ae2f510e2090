/* erase_boundary.h - reads and prints the boundary, the point at which a later erasure ends. */
#ifndef CMD_CHANGEAGENT_ERASE_BOUNDARY_H
#define CMD_CHANGEAGENT_ERASE_BOUNDARY_H

#include "cmd/changeagent/args.h"

enum { ERASE_BOUNDARY_TEXT_SIZE = 80 };

struct erase_boundary {
    uint64_t id; /* of the last change before it */
    uint64_t ts; /* log time; 0 if there is no boundary */
    uint64_t age_s;
};

struct erase_boundary erase_boundary_of(const struct ca_status *status);

/* With a linearizable handle, the result reflects every command that has ended before the call. */
enum ca_code erase_boundary_read(struct ca *ca, struct erase_boundary *boundary);

/* Returns `text`, such as "after change 812, set 3d 4h 5m ago". */
const char *erase_boundary_text(const struct erase_boundary *boundary,
                                char text[ERASE_BOUNDARY_TEXT_SIZE]);

void erase_boundary_print(const struct erase_boundary *boundary, enum output output);

#endif
