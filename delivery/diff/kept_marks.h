/* kept_marks.h - adds the private mark to the changes of a put that would otherwise remove it.
 *
 * A change states its mark with the header of private_mark.h: `true` or `false`. Any other change
 * that writes a key gets the mark of the key's last value, which is read from a node. So that a
 * mark that is set after this read is not lost, a put can carry guards: conditions that the keys
 * which were found unmarked have not changed. */
#ifndef DELIVERY_DIFF_KEPT_MARKS_H
#define DELIVERY_DIFF_KEPT_MARKS_H

#include "client/mark_probes.h"
#include "common/bytes.h"
#include "protocol/log/change.h"

/* After this many conflicts of its guards, a put is sent without them. */
enum { KEPT_MARKS_CONFLICTS_MAX = 8 };

struct kept_mark {
    struct mark_probe probe; /* its key is empty unless the change writes one */
    bool is_stated;
    uint32_t source;    /* the change of the same put whose probe decides; often this one */
    const char **pairs; /* the headers with the mark */
};

/* Set `probes` as its header says, and zero the rest. */
struct kept_marks {
    struct mark_probes probes;
    struct kept_mark *at; /* one for each change */
    struct ca_change *changes;
    uint32_t count;
};

void kept_marks_close(struct kept_marks *marks);

/* ---- for changes of the library -------------------------------------------------------------- */

/* Waits for the probes, and fills `marks->changes`, which borrow from `changes`. Returns false with
 * `probes.error` if the cluster cannot be reached. */
bool kept_marks_read(struct kept_marks *marks, struct ca *ca, const struct ca_change *changes,
                     size_t count);

/* The same in two steps, between which the caller polls until no probe is pending. */
void kept_marks_begin(struct kept_marks *marks, struct ca *ca, const struct ca_change *changes,
                      size_t count);
bool kept_marks_end(struct kept_marks *marks, const struct ca_change *changes);

/* Fills at most `room` guards, and returns their number. */
uint32_t kept_marks_list_guards(const struct kept_marks *marks, struct ca_expect *guards,
                                uint32_t room);

/* ---- for an encoded body, without waiting ---------------------------------------------------- */

/* Starts the probes. The body is borrowed. */
void kept_marks_start(struct kept_marks *marks, struct ca *ca, struct span body);

/* When no probe is pending: appends the body with its marks, and with guards after its own
 * conditions if `wants_guards`. Returns the number of the first guard as in `ca_error.unmet`, or 0
 * if there is none. */
uint32_t kept_marks_encode(const struct kept_marks *marks, struct span body, bool wants_guards,
                           struct bytes *out);

/* ---- after a failure ------------------------------------------------------------------------- */

/* Returns true if guards may be the reason that a put was rejected before it had any effect. */
bool kept_marks_may_reject_guards(const struct ca_error *error);

/* Returns true if the write id has been used with another body. That may be the same put from a
 * time when its keys were not private, so it is worth repeating without the marks. */
bool kept_marks_is_repetition(const struct ca_error *error);

#endif
