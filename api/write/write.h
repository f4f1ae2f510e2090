/* write.h - the requests that append to the log, from the proposal to the reply. */
#ifndef API_WRITE_WRITE_H
#define API_WRITE_WRITE_H

#include "api/core/process.h"

/* ---- writes.c -------------------------------------------------------------------------------- */

request_handler writes_put;
void writes_abort(struct api *api, const struct frontend_route *route, uint64_t request,
                  const struct entry *entry);
void writes_refuse_all(struct api *api, struct pending_write *write, enum err err,
                       const char *detail);
void writes_refuse(struct api *api, struct pending_write *write, enum err err, const char *detail);
void writes_refuse_over_quota(struct api *api, struct pending_write *write, uint64_t wait_ms);
/* Replies with `err` if no copy of the write is in flight, and with E_OPEN otherwise. */
void writes_give_up(struct api *api, struct pending_write *write, enum err err, const char *detail);
bool writes_may_propose(const struct api *api);
bool writes_concerns_validator(const struct api *api, const struct entry *entry);
void writes_propose(struct api *api, struct pending_write *write);
void writes_propose_held(struct api *api); /* the retry that waits for a lookup, if there is one */
/* After a change of leader, of the link to it, or a restart of consensus. */
void writes_propose_again(struct api *api);
void writes_give_up_all(struct api *api, const char *detail); /* this node, from the cluster */
void writes_expire(struct api *api);
void writes_flush(struct api *api);    /* sends all proposals */
void writes_end_turn(struct api *api); /* the same, but reports of watchers may wait briefly */
void writes_open(struct api *api);

/* ---- writer_names.c -------------------------------------------------------------------------- */

/* Adds a pending write with the name of the key that sends a put. Returns it for the caller to
 * propose, or NULL if none is needed. */
struct pending_write *writer_names_record(struct api *api, const struct frontend_route *route,
                                          const uint8_t *key);
request_handler writer_names_request;

/* ---- write_replies.c ------------------------------------------------------------------------- */

void writes_on_effect(struct api *api, const struct effect *effect);
link_handler writes_on_outcomes;
/* The change of a pending put, which contains the hash for the reply. */
void writes_on_page(struct api *api, struct pending_read *pending, const struct message_page *page);
/* After a restart of storage: what happened to the pending writes meanwhile? */
void writes_request_outcomes(struct api *api);
void writes_answer_put(struct api *api, const struct frontend_route *route, uint64_t request,
                       uint64_t body_hash, const struct effect *effect);
void writes_answer_outcome(struct api *api, const struct frontend_route *route, uint64_t request,
                           const struct effect *effect);

/* ---- write_refusals.c ------------------------------------------------------------------------ */

link_handler writes_on_refused;
/* Replies with `err`, unless an earlier copy of the write is in the log and decides the reply. */
void writes_refuse_unless_done(struct api *api, struct pending_write *write, enum err err,
                               struct span detail);

/* ---- outcome_requests.c ---------------------------------------------------------------------- */

request_handler outcomes_request;
link_handler outcomes_on_reply;
void outcomes_look_up_refused(struct api *api, const struct write_waiter *waiter,
                              const struct entry *entry, enum err err, struct span detail);

/* ---- deletions.c ----------------------------------------------------------------------------- */

void deletions_flush(struct api *api); /* once per turn */
link_handler deletions_on_tags;

/* ---- ack_all.c ------------------------------------------------------------------------------- */

void ack_all_open(struct api *api);
void ack_all_close(struct api *api);
/* Replies to a put that is done when every voter has stored it. False: too many wait. */
bool ack_all_add(struct api *api, const struct write_waiter *waiter, const struct effect *effect,
                 const uint8_t hash[HASH_SIZE]);
link_handler ack_all_on_members; /* also to the requests of admin_members.c */

#endif
