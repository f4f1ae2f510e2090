#include "gateway/handlers/release_view.h"

#include "common/text.h"
#include "gateway/cluster/read_job.h"
#include "gateway/handlers/change_encode_json.h"
#include "gateway/handlers/key_params.h"
#include "gateway/handlers/version_json.h"
#include "delivery/release/release.h"
#include "delivery/format/split_file.h"

#include <stdio.h>

enum { REPLY_BYTES = 1 << 20 };

static const char *prefix_of(const struct http_request *request)
{
    return params_string(&request->params, PARAM_PREFIX);
}

/* Returns true, for jobs to pass on. */
static bool conflict(struct http_request *request, const char *reason)
{
    http_reply_error(&request->reply, HTTP_CONFLICT, ERR_PRECONDITION, "%s", reason);
    return true;
}

/* ---- the status ------------------------------------------------------------------------------ */

static void write_stages(struct json_out *json, const struct release_plan *plan)
{
    struct release_stage stages[RELEASE_STAGES_MAX];
    uint32_t count = release_plan_parse_stages(plan->stages, stages);
    json_out_begin(json, "stages", '[');
    for (uint32_t i = 0; i < count; i++) {
        uint64_t added = 0;
        for (size_t slot = 0; slot < plan->member_count; slot++)
            added += plan->members[slot].stage == i + 1;
        json_out_begin(json, NULL, '{');
        json_out_text(json, "rule", stages[i].text);
        if (plan->member_count > 0)
            json_out_number(json, "added", added);
        json_out_end(json, '}');
    }
    json_out_end(json, ']');
}

static void write_release(struct json_out *json, const struct release *release, uint64_t now_ns)
{
    struct unfinished publish = {0};
    unfinished_describe(&publish, release, now_ns);
    release_view_write_progress(json, &publish, release_state(release));
    json_out_string(json, "id", release->plan.id);
    json_out_string(json, "reason", release->plan.reason);
    json_out_number(json, "bakeS", release->plan.bake_s);
    write_stages(json, &release->plan);
    release_write_machines(release, json);
}

static bool read_status(struct http_request *request, struct reader *reader)
{
    struct json_out json = {.to = &request->reply.body};
    struct ca *ca = reader_handle(reader);
    const char *prefix = prefix_of(request);
    SCOPED(release) release = {0};
    if (ca == NULL || release_read(&release, ca, prefix) != CA_OK ||
        (release.has_plan && release_read_reports(&release, ca, prefix, release.change) != CA_OK))
        return read_job_fail(request, reader, ca);
    json_out_begin(&json, NULL, '{');
    json_out_string(&json, "prefix", prefix);
    if (release.has_plan)
        write_release(&json, &release, ca_log_time(ca));
    else
        json_out_string(&json, "state", "none");
    json_out_end_line(&json, '}');
    return true;
}

/* ---- the diff -------------------------------------------------------------------------------- */

struct diff_page {
    const struct params *params;
    struct version_names names;
    struct json_out json;
    uint64_t matched, next; /* `next` is the offset after the last change that was written */
    uint32_t room;
    enum ca_code code;
};

/* The index of a large file stands for its parts. */
static bool is_listed(const struct params *params, struct span key)
{
    struct span file;
    return split_file_parse_key(key, &file, NULL) != SPLIT_KEY_PART &&
           (!params_has(params, PARAM_KEY) || span_equal(key, params->text[PARAM_KEY]));
}

static struct ca_bytes bytes_of(struct span span)
{
    return (struct ca_bytes){span.data, span.size};
}

static void write_difference(struct diff_page *page, const struct ca_row *current,
                             const struct change *change)
{
    struct ca_bytes tags[TEXTS_MAX];
    for (uint32_t i = 0; i < change->tags.count; i++)
        tags[i] = bytes_of(change->tags.at[i]);
    const struct ca_row candidate = {.type = change->type,
                                     .has_key = true,
                                     .data_size = change->data.size,
                                     .key = bytes_of(change->key),
                                     .ctype = bytes_of(change->ctype),
                                     .data = bytes_of(change->data),
                                     .headers = bytes_of(change->headers),
                                     .tags = tags,
                                     .tag_count = change->tags.count};
    struct difference difference = {
        .key = change->key, .from = current, .to = change->removes ? NULL : &candidate};
    if (difference.from != NULL || difference.to != NULL)
        difference.parts = differences_compare(difference.from, difference.to);
    bool reveals = page->params->number[PARAM_REVEAL] != 0;
    version_json_difference(&page->json, &difference, reveals ? HUNKS_ALWAYS : HUNKS_UNLESS_SECRET,
                            &page->names);
}

static void visit_change(void *owner, const struct change *change)
{
    struct diff_page *page = owner;
    struct ca_page *found = NULL;
    char key[RELEASE_KEY_SIZE];
    if (!is_listed(page->params, change->key) || page->matched++ != page->next || page->room == 0 ||
        page->json.to->size > REPLY_BYTES || page->code != CA_OK)
        return;
    span_to_string(key, sizeof key, change->key);
    enum ca_code code = ca_get_key(page->names.cache.ca, key, &found);
    page->code = code == CA_NOT_FOUND ? CA_OK : code;
    if (page->code == CA_OK)
        write_difference(page, code == CA_OK ? ca_page_row(found, 0) : NULL, change);
    ca_page_close(found);
    page->next++;
    page->room--;
}

static bool read_diff(struct http_request *request, struct reader *reader)
{
    const struct params *params = &request->params;
    struct ca *ca = reader_handle(reader);
    struct diff_page page = {.params = params,
                             .names = {.cache.ca = ca, .rights = request->rights},
                             .json.to = &request->reply.body,
                             .next = params->number[PARAM_OFFSET],
                             .room = params_limit(params)};
    SCOPED(release) release = {0};
    bool is_complete;
    if (ca == NULL || release_read(&release, ca, prefix_of(request)) != CA_OK)
        return read_job_fail(request, reader, ca);
    if (!release_is_open(&release) || !span_is(params->text[PARAM_RELEASE], release.plan.id))
        return conflict(request, "this release is not open, so its changes are not stored");
    json_out_begin(&page.json, NULL, '{');
    json_out_begin(&page.json, "differences", '[');
    if (release_read_body(ca, prefix_of(request), &release.plan, visit_change, &page,
                          &is_complete) != CA_OK ||
        page.code != CA_OK)
        return read_job_fail(request, reader, ca);
    if (!is_complete)
        return conflict(request, "the changes of this release are not completely stored");
    json_out_end(&page.json, ']');
    json_out_flag(&page.json, "atEnd", page.next >= page.matched);
    json_out_number(&page.json, "next", page.next);
    json_out_end_line(&page.json, '}');
    return true;
}

/* ---- aborting -------------------------------------------------------------------------------- */

static bool abort_release(struct http_request *request, struct reader *reader)
{
    struct json_out json = {.to = &request->reply.body};
    struct ca *ca = reader_handle(reader);
    char reason[RELEASE_REASON_SIZE] = "aborted through the gateway";
    struct release_abort abort = {.id = params_string(&request->params, PARAM_RELEASE),
                                  .reason = reason};
    if (ca == NULL)
        return read_job_fail(request, reader, ca);
    if (request->rights != NULL)
        snprintf(reason, sizeof reason, "aborted with the token %s", request->rights->name);
    if (release_abort(ca, prefix_of(request), &abort) != CA_OK) {
        http_request_fail(request, &abort.error, true);
        return true;
    }
    if (abort.outcome == RELEASE_IS_PROMOTED)
        return conflict(request, "this release has been promoted; to undo it, roll back");
    if (abort.outcome != RELEASE_IS_ABORTED)
        return conflict(request, "this release is not open; read the release of the prefix again");
    json_out_begin(&json, NULL, '{');
    json_out_string(&json, "prefix", prefix_of(request));
    json_out_string(&json, "state", release_state_name(RELEASE_ABORTED));
    json_out_end_line(&json, '}');
    return true;
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Reading needs the keys of the release and the prefix, because a diff shows both. */
static bool allow(struct http_request *request)
{
    struct span prefix = request->params.text[PARAM_PREFIX];
    char keys[RELEASE_KEY_SIZE], wrong[ENCODE_WRONG_MAX];
    if (prefix.size == 0 || prefix.size > RELEASE_PREFIX_MAX || prefix.data[prefix.size - 1] != '/')
        return key_params_reject(request, PARAM_PREFIX,
                                 "must be a published prefix, which ends in a slash");
    if (params_has(&request->params, PARAM_RELEASE) &&
        request->params.text[PARAM_RELEASE].size == 0)
        return key_params_reject(request, PARAM_RELEASE, "must be `id` of the release");
    snprintf(keys, sizeof keys, RELEASE_ROOT "%s", prefix_of(request));
    if (!rights_read_keys(request->rights, prefix) ||
        !rights_read_keys(request->rights, SPAN_TEXT(keys))) {
        http_reply_error(&request->reply, HTTP_FORBIDDEN, ERR_DENIED,
                         "the token %s needs --read-keys for both PREFIX and .release/PREFIX",
                         request->rights->name);
        return false;
    }
    const struct change write = {.has_key = true, .key = SPAN_TEXT(keys)};
    if (!route_is_write(request->route) ||
        change_encode_allow(&write, request->rights, wrong) == ERR_NONE)
        return true;
    http_reply_error(&request->reply, HTTP_FORBIDDEN, ERR_DENIED,
                     "the token %s needs --write-keys for .release/PREFIX", request->rights->name);
    return false;
}

void release_view_write_progress(struct json_out *json, const struct unfinished *publish,
                                 const char *state)
{
    json_out_string(json, "state", state);
    json_out_flag(json, "publisherLost", publish->is_lost);
    json_out_number(json, "idleS", publish->idle_s);
    if (publish->is_large)
        return;
    json_out_number(json, "stage", publish->stage);
    json_out_number(json, "stageCount", publish->stage_count);
    json_out_flag(json, "passed", publish->has_passed);
}

enum http_next release_view_start(struct http_request *request)
{
    return allow(request) ? read_job_submit_linearizable(request, read_status) : HTTP_REPLY;
}

enum http_next release_view_diff_start(struct http_request *request)
{
    return allow(request) ? read_job_submit_linearizable(request, read_diff) : HTTP_REPLY;
}

enum http_next release_view_abort_start(struct http_request *request)
{
    return allow(request) ? read_job_submit_linearizable(request, abort_release) : HTTP_REPLY;
}
