/* release_log.h - reads the past and present releases of a prefix, and their changes, from the log.
 *
 * Releases are reconstructed from the past values of the keys that store their plans and their
 * changes, so a release is lost once it is trimmed from the log. Functions that return enum ca_code
 * leave the detail in ca_last_error. */
#ifndef DELIVERY_RELEASE_RELEASE_LOG_H
#define DELIVERY_RELEASE_RELEASE_LOG_H

#include "delivery/diff/differences.h"
#include "delivery/diff/writer.h"
#include "delivery/format/release_plan.h"

/* A zeroed record is empty. */
struct release_record {
    struct release_plan plan; /* the plan's last version, with the message and any abort reason */
    const char *state;        /* calling, running, promoted, aborted, expired or void */
    bool is_open;
    /* Change id and log time of the release's oldest plan that is still in the log. */
    uint64_t first_change, began_ns;
    /* Change id and log time of the release's last plan, or of that plan's expiry. */
    uint64_t last_change, written_ns;
    /* The client that started the release: a name, a key id, or empty. */
    char writer[CA_WRITER_FULL_NAME_SIZE];
};

/* Set the first two members, and zero the rest. */
struct release_log {
    struct ca *ca;
    const char *prefix;
    /* True if older releases may be missing. Valid once release_log_next has returned CA_AGAIN. */
    bool is_partial;

    uint64_t history, before;
    char listed_id[RELEASE_ID_SIZE]; /* of the release that was returned last */
    struct ca_page *page;
    bool at_end;
    struct writer_cache writers;
};

/* Replaces `record` by the next release, newest first. Returns CA_AGAIN after the last one. */
enum ca_code release_log_next(struct release_log *log, struct release_record *record);
void release_log_close(struct release_log *log);

/* Sets `name` to the client that last approved the release. The name is empty if there was no
 * approval, or if the log does not show the approver. */
void release_log_find_approver(struct release_log *log, const struct release_record *record,
                               char name[CA_WRITER_FULL_NAME_SIZE]);

/* Replaces `record` by the release `id`, or by the newest release if `id` is NULL. Returns
 * CA_NOT_FOUND if the log does not have it. */
enum ca_code release_log_find(struct ca *ca, const char *prefix, const char *id,
                              struct release_record *record);

/* Calls `visit` for each key that the release changes, in the order in which the changes are
 * stored. This also works after the release has ended. The difference is borrowed during the call.
 * The parts of a large file are skipped. Do not show the data of a difference for which
 * difference_is_secret returns true. `*is_available` is false, and nothing is visited, if the log
 * no longer has the changes or the state before them, or if the publisher never stored all the
 * changes. */
enum ca_code release_log_diff(struct ca *ca, const char *prefix,
                              const struct release_record *record,
                              void (*visit)(void *owner, const struct difference *difference),
                              void *owner, bool *is_available);

/* Like release_log_diff, but reads and visits only the keys for which `wants` returns true. */
enum ca_code release_log_diff_some(struct ca *ca, const char *prefix,
                                   const struct release_record *record,
                                   bool (*wants)(void *owner, struct span key),
                                   void (*visit)(void *owner, const struct difference *difference),
                                   void *owner, bool *is_available);

/* Checks whether the keys that a release has changed still have the values that the release gave
 * them. `change` is the change that wrote the promoted plan. Returns CA_TRUNCATED if the prefix was
 * written after the promotion, and the log no longer has the release. */
enum ca_code release_log_is_in_effect(struct ca *ca, const char *prefix,
                                      const struct release_plan *plan, uint64_t change,
                                      bool *is_in_effect);

/* Writes id, state, stage, reason, message, writer, change, began, began_time, written and
 * written_time into an open JSON object. */
void release_record_write(const struct release_record *record, struct json_out *json);
void release_record_close(struct release_record *record);

#endif
