#include "cmd/changeagent/keys/version_note.h"

#include "client/program/print_text.h"
#include "common/err.h"
#include "common/text.h"
#include "delivery/diff/put_history.h"
#include "delivery/format/prefix_marker.h"
#include "delivery/publish/rollback.h"

#include <inttypes.h>

enum { MESSAGE_SHOWN = 200 };

/* Returns the id of the change that ends the large publish in progress at change `id`, or 0 if no
 * end is found. A large publish spans several puts, and ends by deleting the key that marks the
 * prefix as incomplete (see prefix_marker.h). */
static uint64_t find_end(const struct differences *differences, uint64_t id)
{
    SCOPED(bytes) key = {0};
    const struct ca_key_filter filter = {
        .key = prefix_marker_key(SPAN_TEXT(differences->prefix), &key)};
    struct ca_query query = {.since = id, .headers_only = true};
    struct ca_page_info info = {0};
    struct ca_page *page;
    uint64_t end = 0;
    while (end == 0 && !info.at_end &&
           ca_list_keys(differences->ca, &query, &filter, &page) == CA_OK) {
        for (uint32_t i = 0; end == 0 && i < ca_page_count(page); i++)
            end = ca_page_row(page, i)->removes ? ca_page_row(page, i)->id : 0;
        ca_page_info(page, &info);
        query.since = info.scanned_to;
        ca_page_close(page);
    }
    return end;
}

void version_note_name(const struct differences *differences, uint64_t id,
                       char name[VERSION_NOTE_SIZE])
{
    SCOPED(put_history)
    history = {.ca = differences->ca,
               .prefix = differences->prefix,
               .before = id + 1,
               .skips_locks = true};
    SCOPED(bytes) message = {0};
    struct put_summary put;
    if (put_history_next(&history, &put) == CA_OK)
        print_escaped_append(&message, put.message);
    if (message.size > 0)
        snprintf(name, VERSION_NOTE_SIZE, "change %" PRIu64 " (%.*s)", id,
                 (int)min_u64(message.size, MESSAGE_SHOWN), (const char *)message.data);
    else
        snprintf(name, VERSION_NOTE_SIZE, "change %" PRIu64, id);
}

void version_note_inside(const struct differences *differences, uint64_t id, bool is_rollback)
{
    struct differences resolved = {
        .ca = differences->ca, .prefix = differences->prefix, .to.point.id = id};
    const char *command = is_rollback ? "rollback" : "diff";
    char name[VERSION_NOTE_SIZE];
    uint64_t inside = 0;
    if (rollback_resolve_point(&resolved, &inside) != CA_OK || inside == 0)
        return;
    version_note_name(differences, resolved.to.point.id, name);
    print_stderr("%s: warning: change %" PRIu64 " is inside a large publish; %s %s", command, id,
                 is_rollback ? "restoring the version before it,"
                             : "it has only some of the files, and the version before it is",
                 name);
    uint64_t end = find_end(differences, id);
    if (end == 0)
        return;
    version_note_name(differences, end, name);
    print_stderr("%s: that publish ends at %s", command, name);
}
