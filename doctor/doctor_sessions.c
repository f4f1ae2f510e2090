#include "doctor/doctor_sessions.h"

#include "common/clock.h"
#include "common/err.h"
#include "common/json_scan.h"
#include "common/string_table.h"
#include "common/text.h"

#include <stdio.h>

#define SESSION_PREFIX "_consul/session/"
#define HELD_PREFIX    "_consul/held/"

enum { PAGES_MAX = 256, PAGE_ROWS = 10000 };

struct search {
    struct doctor_sessions *sessions;
    struct ca *ca;
    struct string_table lasting; /* the ids of the sessions without a TTL */
};

typedef void row_handler(struct search *search, struct span id, struct span value);

static void search_close(struct search *search)
{
    string_table_close(&search->lasting);
}

/* Reads the string field with this name from a JSON record. Leaves `text` empty if there is
 * none. */
static void read_field(struct span record, const char *quoted_name, struct bytes *text)
{
    struct json_fault fault;
    struct span name, value;
    if (!json_check(record, &fault) || json_trim(record).data[0] != '{')
        return;
    for (record = json_trim(record); json_next_member(&record, &name, &value);)
        if (span_is(name, quoted_name) && value.data[0] == '"' && !json_decode_text(value, text))
            bytes_clear(text);
}

/* Returns true if the session has a TTL. A zero duration such as "0s" counts as no TTL. */
static bool has_ttl(struct span record)
{
    SCOPED(bytes) ttl = {0};
    read_field(record, "\"TTL\"", &ttl);
    for (size_t i = 0; i < ttl.size; i++)
        if (ttl.data[i] >= '1' && ttl.data[i] <= '9')
            return true;
    return false;
}

/* Returns the session id in the key of a row. The id is shown in a shell command, so the result is
 * empty unless it looks like a UUID. */
static struct span id_of(const struct ca_row *row, const char *prefix)
{
    if (row->key.size < strlen(prefix) + DOCTOR_SESSION_ID_SIZE)
        return (struct span){0};
    struct span id = SPAN((const uint8_t *)row->key.data + strlen(prefix), DOCTOR_SESSION_ID_SIZE);
    for (size_t i = 0; i < id.size; i++)
        if (id.data[i] != '-' && hex_digit(id.data[i]) < 0)
            return (struct span){0};
    return id;
}

static enum ca_code scan(struct search *search, const char *prefix, row_handler *handle)
{
    SCOPED(bytes) after = {0};
    struct ca_page_info info = {0};
    for (uint32_t pages = 0; pages < PAGES_MAX && !info.at_end; pages++) {
        struct ca_page *page;
        *bytes_reserve(&after, 1) = '\0';
        const struct ca_scan query = {.prefix = prefix,
                                      .after = after.size > 0 ? (const char *)after.data : NULL,
                                      .after_size = after.size,
                                      .limit = PAGE_ROWS};
        enum ca_code code = ca_scan(search->ca, &query, &page);
        if (code != CA_OK)
            return code;
        for (uint32_t i = 0; i < ca_page_count(page); i++) {
            const struct ca_row *row = ca_page_row(page, i);
            if (id_of(row, prefix).size > 0)
                handle(search, id_of(row, prefix), SPAN(row->data.data, row->data.size));
        }
        ca_page_info(page, &info);
        bytes_assign(&after, SPAN(info.next_key, info.next_key_size));
        ca_page_close(page);
    }
    return CA_OK;
}

static void on_session(struct search *search, struct span id, struct span record)
{
    if (!has_ttl(record) && string_table_find(&search->lasting, id) == STRING_TABLE_NONE)
        string_table_add(&search->lasting, id);
}

static void add_key(struct doctor_session *session, struct span key)
{
    size_t used = strlen(session->keys), room = sizeof session->keys - used;
    if (session->key_count++ > 0 && key.size + strlen(", ") >= room)
        session->not_named++;
    else
        snprintf(session->keys + used, room, "%s%.*s", used > 0 ? ", " : "",
                 (int)min_u64(key.size, room), key.size > 0 ? (const char *)key.data : "");
}

/* Records a key that is locked by a session without a TTL. The scan returns the keys of one session
 * consecutively. */
static void on_held(struct search *search, struct span id, struct span key)
{
    struct doctor_sessions *sessions = search->sessions;
    if (string_table_find(&search->lasting, id) == STRING_TABLE_NONE)
        return;
    if (sessions->count == 0 || !span_is(id, sessions->at[sessions->count - 1].id)) {
        sessions->has_more = sessions->count == DOCTOR_SESSIONS_MAX;
        if (sessions->has_more)
            return;
        span_to_string(sessions->at[sessions->count++].id, sizeof sessions->at->id, id);
    }
    add_key(&sessions->at[sessions->count - 1], key);
}

static void read_node(struct ca *ca, struct doctor_session *session)
{
    SCOPED(bytes) node = {0};
    struct ca_page *page = NULL;
    char key[sizeof SESSION_PREFIX + DOCTOR_SESSION_ID_SIZE];
    snprintf(key, sizeof key, SESSION_PREFIX "%s", session->id);
    if (ca_get_key(ca, key, &page) == CA_OK) {
        const struct ca_row *row = ca_page_row(page, 0);
        read_field(SPAN(row->data.data, row->data.size), "\"Node\"", &node);
    }
    span_to_string(session->node, sizeof session->node,
                   node.size > 0 ? bytes_span(&node) : SPAN_TEXT("(unknown)"));
    ca_page_close(page);
}

enum ca_code doctor_sessions_read(struct doctor_sessions *sessions, struct ca *ca)
{
    SCOPED(search) search = {.sessions = sessions, .ca = ca};
    random_fill(search.lasting.key, sizeof search.lasting.key);
    enum ca_code code = scan(&search, SESSION_PREFIX, on_session);
    if (code == CA_OK && search.lasting.count > 0)
        code = scan(&search, HELD_PREFIX, on_held);
    for (uint32_t i = 0; code == CA_OK && i < sessions->count; i++)
        read_node(ca, &sessions->at[i]);
    return code;
}

void doctor_judge_sessions(const struct doctor_sessions *sessions, struct doctor_findings *findings)
{
    for (uint32_t i = 0; sessions != NULL && i < sessions->count; i++) {
        const struct doctor_session *session = &sessions->at[i];
        char subject[64], remedy[DOCTOR_REMEDY_MAX], more[32] = "";
        snprintf(subject, sizeof subject, "session %s", session->id);
        snprintf(remedy, sizeof remedy,
                 "if its holder is no longer running, destroy it at a gateway with `curl -X PUT "
                 "\"$CONSUL_HTTP_ADDR/v1/session/destroy/%s\"`; give new sessions a TTL",
                 session->id);
        if (session->not_named > 0)
            snprintf(more, sizeof more, " and %u more", session->not_named);
        doctor_findings_add(findings, FINDING_SESSION_WITHOUT_TTL, DOCTOR_WARN, subject, remedy,
                            "this Consul session of node %s has no TTL, so it keeps its locks even "
                            "if that machine is lost: %s%s",
                            session->node, session->keys, more);
    }
    if (sessions != NULL && sessions->has_more)
        doctor_findings_add(findings, FINDING_SESSION_WITHOUT_TTL, DOCTOR_WARN, "sessions",
                            "`GET /v1/session/list` at a gateway shows all sessions",
                            "more than %d Consul sessions without a TTL hold locks",
                            DOCTOR_SESSIONS_MAX);
}
