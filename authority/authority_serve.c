#include "authority/authority_serve.h"

#include "client/private.h"
#include "client/program/print_text.h"
#include "client/program/stop_signal.h"
#include "authority/enroll_hook.h"
#include "common/clock.h"
#include "common/err.h"
#include "common/text.h"

enum {
    BATCH_MAX = 64,
    CHECKS_AT_ONCE = 8,
    CHECK_MS = 10000,
    RETRY_MS = 5000,
    POLL_MS = 500,
    /* How often an expiry warning is rechecked, so that it clears soon after the certificate is
     * renewed. */
    WARNING_REVIEW_S = 60,
    NOTICE_MS = 15 * 60 * 1000, /* how long a refusal or an adoption stays in the report */
};

struct batch {
    struct group_request requests[BATCH_MAX];
    struct enroll_keys keys[BATCH_MAX];
    bool is_sent[BATCH_MAX];
    size_t count, sent_count;
    uint64_t newest_s; /* the timestamp of the newest request in the log */
};

struct signer {
    struct authority_group *group;
    struct ca *ca;
    struct ca_watch *watch;
    struct ca_revocations revoked;
    bool is_denied; /* it may not list the revocations, and has said so */
    uint64_t maintained_s, notice_end_ms;
    char failure[300], notice[256];
    bool is_adoption; /* the notice */
};

static void batch_close(struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        enroll_request_close(&batch->requests[i].content);
        bytes_close(&batch->requests[i].reply);
    }
}

static bool fail_in_cluster(struct signer *signer)
{
    const struct ca_error *error = ca_last_error(signer->ca);
    snprintf(signer->failure, sizeof signer->failure, "%s: %s", error->name, error->detail);
    return false;
}

static bool fail_in_folder(struct signer *signer)
{
    snprintf(signer->failure, sizeof signer->failure, "the signer cannot update %s",
             signer->group->options->dir);
    return false;
}

static bool read_revocations(struct signer *signer)
{
    if (ca_revocations(signer->ca, &signer->revoked) == CA_OK)
        return true;
    if (strcmp(ca_last_error(signer->ca)->name, err_name(ERR_DENIED)) != 0)
        return fail_in_cluster(signer);
    if (!signer->is_denied)
        print_stderr("warning: only an operator may list the revocations; if the directory is "
                     "restored, the signer may renew a revoked key");
    signer->is_denied = true;
    return true;
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Adds the enrollment request in `row` to the batch. The row is ignored unless its key ends in a
 * valid request id, because the key of the reply is derived from that id. */
static void add_request(const struct signer *signer, struct batch *batch, const struct ca_row *row)
{
    struct span key = SPAN_OF(row->key);
    size_t start = min_u64(strlen(signer->group->prefixes.request), key.size);
    uint8_t id[ENROLL_ID_SIZE];
    if (!hex_decode_lowercase(SPAN(key.data + start, key.size - start), id, sizeof id))
        return;
    struct group_request *request = &batch->requests[batch->count];
    batch->keys[batch->count++] = enroll_keys_of(signer->group->name, id);
    batch->newest_s = max_u64(batch->newest_s, row->ts / 1000000000);
    request->is_malformed = !enroll_request_decode(&request->content, SPAN_OF(row->data));
    if (row->writer.size > 0)
        memcpy(request->writer, row->writer.data, min_u64(row->writer.size, KEY_SIZE));
}

/* Reads requests from the watch until the batch is full, the watch has caught up with the log, or
 * no event arrives for POLL_MS. */
static bool receive(struct signer *signer, struct batch *batch, bool *is_synced)
{
    while (batch->count < BATCH_MAX && !*is_synced) {
        const struct ca_watch_event *event;
        enum ca_code code = ca_watch_next(signer->watch, POLL_MS, &event);
        if (code != CA_OK)
            return code == CA_AGAIN || fail_in_cluster(signer);
        if (event->kind == CA_WATCH_CHANGE && !event->row->removes)
            add_request(signer, batch, event->row);
        *is_synced = event->kind == CA_WATCH_SYNCED;
    }
    return true;
}

/* Runs the --check command concurrently for up to CHECKS_AT_ONCE requests that are waiting for a
 * check. The authority's directory is not locked while the commands run. */
static void run_checks(const struct signer *signer, struct batch *batch)
{
    struct enroll_hook hooks[CHECKS_AT_ONCE];
    struct group_request *checked[CHECKS_AT_ONCE];
    size_t count = 0;
    for (size_t i = 0; i < batch->count && count < CHECKS_AT_ONCE; i++) {
        struct group_request *request = &batch->requests[i];
        if (request->check != GROUP_CHECK_WANTED || request->reply.size > 0)
            continue;
        checked[count] = request;
        hooks[count] =
            (struct enroll_hook){.request = &request->content, .end_ms = clock_now_ms() + CHECK_MS};
        enroll_hook_start(&hooks[count++], signer->group->options->check);
    }
    for (size_t i = 0; i < count; i++) {
        const char *failure = enroll_hook_finish(&hooks[i], signer->ca);
        char reason[128];
        if (failure == NULL) {
            checked[i]->check = GROUP_CHECK_PASSED;
        } else if (!stop_signal_received()) {
            snprintf(reason, sizeof reason, "the signer's check has failed: %s", failure);
            authority_group_refuse(checked[i], reason);
        }
    }
}

/* Writes the replies that have not been sent yet. The same put deletes their requests, so after a
 * crash the next run still finds the unanswered requests. */
static bool send_replies(struct signer *signer, struct batch *batch)
{
    const struct ca_key_options options = {.ttl_s = ENROLL_TTL_S};
    struct ca_change changes[2 * BATCH_MAX];
    size_t count = 0;
    for (size_t i = 0; i < batch->count; i++) {
        const struct bytes *reply = &batch->requests[i].reply;
        if (reply->size == 0 || batch->is_sent[i])
            continue;
        changes[count++] = (struct ca_change){.key = batch->keys[i].request, .removes = true};
        changes[count++] =
            (struct ca_change){.key = batch->keys[i].reply, .data = {reply->data, reply->size}};
        batch->is_sent[i] = true;
        batch->sent_count++;
        /* Anyone with a ticket can cause a refusal, which must not hide an adoption. */
        bool shows_adoption = signer->is_adoption && clock_now_ms() < signer->notice_end_ms;
        if (batch->requests[i].notice[0] != '\0' &&
            (batch->requests[i].is_adopted || !shows_adoption)) {
            signer->is_adoption = batch->requests[i].is_adopted;
            memcpy(signer->notice, batch->requests[i].notice, sizeof signer->notice);
            signer->notice_end_ms = clock_now_ms() + NOTICE_MS;
        }
    }
    return count == 0 ||
           ca_put_keys(signer->ca, NULL, NULL, &options, changes, count, NULL) == CA_OK ||
           fail_in_cluster(signer);
}

static bool answer(struct signer *signer, struct batch *batch)
{
    while (batch->sent_count < batch->count && !stop_signal_received()) {
        if (!read_revocations(signer))
            return false;
        if (!authority_group_answer(signer->group, batch->requests, batch->count, batch->newest_s))
            return fail_in_folder(signer);
        if (!send_replies(signer, batch))
            return false;
        run_checks(signer, batch);
    }
    return true;
}

/* ---- the loop -------------------------------------------------------------------------------- */

static bool maintain(struct signer *signer)
{
    const char *warning = signer->group->warning;
    bool had_warning = warning[0] != '\0';
    uint64_t now_s = clock_wall_ns(NULL) / 1000000000;
    struct ca_head head;
    if (now_s - signer->maintained_s < (had_warning ? WARNING_REVIEW_S : SIGNER_DAY_S))
        return true;
    /* Do not wait for changes that we saw earlier, because a restore may have removed them. */
    seen_forget(signer->ca);
    if (ca_head(signer->ca, &head) != CA_OK)
        return fail_in_cluster(signer);
    if (!read_revocations(signer))
        return false;
    if (!authority_group_maintain(signer->group, head.ts / 1000000000))
        return fail_in_folder(signer);
    bool is_new_day = now_s / SIGNER_DAY_S != signer->maintained_s / SIGNER_DAY_S;
    if (warning[0] != '\0' && is_new_day)
        print_stderr("warning: %s", warning);
    signer->maintained_s = now_s;
    return true;
}

/* A notice sets no flag, because anyone with a ticket can cause a refusal, and a flag would make
 * `changeagent machines` fail. */
static void set_status(const struct signer *signer)
{
    const char *warning = signer->group->warning;
    const char *notice = clock_now_ms() < signer->notice_end_ms ? signer->notice : "";
    char detail[sizeof signer->group->warning + sizeof signer->notice + 2];
    snprintf(detail, sizeof detail, "%s%s%s", warning,
             warning[0] != '\0' && notice[0] != '\0' ? "; " : "", notice);
    ca_watch_set_status(signer->watch, warning[0] != '\0' ? CA_REPORT_UNHEALTHY : 0, detail);
}

static bool take_step(struct signer *signer)
{
    SCOPED(batch) batch = {0};
    bool is_synced = false;
    if (!receive(signer, &batch, &is_synced) || !answer(signer, &batch))
        return false;
    if (!is_synced || stop_signal_received())
        return true;
    if (!maintain(signer))
        return false;
    set_status(signer);
    ca_watch_ack(signer->watch);
    return true;
}

/* Reports the failure on stderr and to the cluster, and waits for RETRY_MS. Meanwhile, events are
 * read and discarded, because a watch can report a failure only after it has delivered
 * CA_WATCH_SYNCED. */
static void report_and_pause(struct signer *signer)
{
    const struct ca_watch_event *event;
    print_stderr("%s; trying again in %d s", signer->failure, RETRY_MS / 1000);
    for (uint64_t end_ms = clock_now_ms() + RETRY_MS;
         clock_now_ms() < end_ms && !stop_signal_received();) {
        ca_watch_fail(signer->watch, signer->failure);
        if (ca_watch_next(signer->watch, POLL_MS, &event) != CA_OK)
            ca_poll(signer->ca, POLL_MS);
    }
}

/* Answers requests until a stop signal arrives. After a failure, the watch is reopened, so that it
 * delivers all unanswered requests again. */
static enum err serve(struct signer *signer)
{
    char name[CERTIFICATE_NAME_MAX + 1];
    const struct ca_watch_options options = {.prefix = signer->group->prefixes.request,
                                             .consumer = name};
    snprintf(name, sizeof name, "%s-signer", signer->group->options->group);
    while (!stop_signal_received()) {
        if (signer->watch == NULL && ca_watch_open(signer->ca, &options, &signer->watch) != CA_OK)
            return ERR_CLOSED;
        if (take_step(signer))
            continue;
        report_and_pause(signer);
        ca_watch_close(signer->watch);
        signer->watch = NULL;
    }
    return ERR_NONE;
}

enum err authority_serve(struct authority_group *group, struct ca *ca)
{
    struct signer signer = {.group = group, .ca = ca};
    group->revoked = &signer.revoked;
    print_stderr("signing for the group %s", group->options->group);
    return serve(&signer);
}
