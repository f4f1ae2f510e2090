#include "delivery/machines/machine_versions.h"

#include "client/private.h"
#include "common/clock.h"
#include "common/text.h"
#include "delivery/diff/put_history.h"
#include "delivery/format/release_answer.h"
#include "delivery/format/row_header.h"
#include "delivery/release/release.h"
#include "protocol/log/key_filter.h"

#include <stdlib.h>

enum { SEARCH_MS = 3000, SCAN_ROWS = 10000 };

/* A put need not have a message, so the search for one must not download a whole large prefix. It
 * reads a limited number of pages, and leaves time for the versions of other prefixes. */
enum { SCAN_PAGES_MAX = 10, VERSIONS_MS = 2000 };

struct turn {
    uint64_t weight; /* priority of the machine's prefix; the highest comes first */
    uint64_t position;
    struct machine *machine;
};

/* The state of the search for versions. The machines of a prefix are visited in descending order of
 * their log position, so each put is read once. */
struct search {
    struct machine_list *list;
    struct ca *ca;
    uint64_t until_ms;
    struct consumer_list answers; /* the NAME.release consumers */
    bool has_answers;
    struct {
        const char *text;
        uint64_t newest; /* id of the prefix's newest change, or UINT64_MAX if not known */
        uint64_t version;
        const char *message, *release;
        bool is_exhausted, has_read_plan;
    } prefix;
};

static const char *keep(struct machine_list *list, struct span text)
{
    if (text.size == 0)
        return NULL;
    char *copy = bytes_zeroed(text.size + 1, 1);
    memcpy(copy, text.data, text.size);
    bytes_append(&list->strings, (const void *)&copy, sizeof copy);
    return copy;
}

static void begin_prefix(struct search *search, const char *prefix)
{
    const struct key_filter keys = {SPAN_TEXT(prefix), true};
    struct newest_change newest;
    memset(&search->prefix, 0, sizeof search->prefix);
    search->prefix.text = prefix;
    search->prefix.newest =
        newest_change_find(search->ca, &keys, NULL, &newest) == CA_OK ? newest.id : UINT64_MAX;
}

/* Finds the message of the prefix's newest put after the put was trimmed from the log. The message
 * is taken from the current keys, which keep the headers of their last change. */
static const char *find_trimmed_message(struct search *search)
{
    struct ca_scan scan = {.prefix = search->prefix.text, .limit = SCAN_ROWS};
    SCOPED(bytes) message = {0}, after = {0};
    struct ca_page_info info = {0};
    struct ca_page *page;
    uint64_t ts = 0, message_ts = 0; /* of the newest change, and of the newest message */
    for (uint32_t pages = 1; !info.at_end && ca_scan(search->ca, &scan, &page) == CA_OK; pages++) {
        for (uint32_t i = 0; i < ca_page_count(page); i++) {
            const struct ca_row *row = ca_page_row(page, i);
            ts = row->id == search->prefix.newest ? row->ts : ts;
            if (row->ts > message_ts && row_header(row, MESSAGE_HEADER).size > 0) {
                bytes_assign(&message, row_header(row, MESSAGE_HEADER));
                message_ts = row->ts;
            }
        }
        ca_page_info(page, &info);
        bytes_assign(&after, SPAN(info.next_key, info.next_key_size));
        *bytes_reserve(&after, 1) = '\0';
        scan.after = (const char *)after.data;
        scan.after_size = after.size;
        info.at_end |= (ts != 0 && ts == message_ts) || pages == SCAN_PAGES_MAX ||
                       clock_now_ms() + VERSIONS_MS >= search->until_ms;
        ca_page_close(page);
    }
    return ts == message_ts ? keep(search->list, bytes_span(&message)) : NULL;
}

static void find_version(struct search *search, uint64_t position)
{
    uint64_t newest = search->prefix.newest;
    SCOPED(put_history)
    history = {
        .ca = search->ca, .prefix = search->prefix.text, .before = min_u64(position, newest) + 1};
    struct put_summary put;
    bool is_found = put_history_next(&history, &put) == CA_OK && put.count > 0;
    search->prefix.is_exhausted = !is_found;
    search->prefix.version = is_found ? put.last_id : position >= newest ? newest : 0;
    search->prefix.message = is_found                     ? keep(search->list, put.message)
                             : search->prefix.version > 0 ? find_trimmed_message(search)
                                                          : NULL;
}

/* Returns the id of the release that a machine runs. The id in the report of the machine's
 * NAME.release consumer is preferred, because a dead machine may run an older release than the
 * stored release plan describes. If the report has no id, the plan's id is used. */
static const char *find_release(struct search *search, const char *name)
{
    SCOPED(release) release = {0};
    const char *prefix = search->prefix.text;
    if (!search->has_answers &&
        consumer_list_read(&search->answers, search->ca, "*" RELEASE_CONSUMER_SUFFIX, 0) != CA_OK)
        search->answers.all.count = 0;
    search->has_answers = true;
    const struct ca_consumer_info *answer = consumer_list_find_answer(&search->answers, name);
    if (answer != NULL && answer->detail != NULL && (answer->flags & RELEASE_ANSWER_SWITCHING) != 0)
        return keep(search->list, SPAN(answer->detail, strcspn(answer->detail, " ")));
    if (!search->prefix.has_read_plan && strlen(prefix) <= RELEASE_PREFIX_MAX &&
        release_read(&release, search->ca, prefix) == CA_OK && release.has_plan)
        search->prefix.release = keep(search->list, SPAN_TEXT(release.plan.id));
    search->prefix.has_read_plan = true;
    return search->prefix.release;
}

static void take_turn(struct search *search, const struct turn *turn)
{
    struct machine *machine = turn->machine;
    if ((machine->facts.report->flags & (CA_REPORT_TRYING | CA_REPORT_REVERTING)) != 0)
        machine->release = find_release(search, machine->facts.report->name);
    bool is_older = search->prefix.version == 0 || turn->position < search->prefix.version;
    if (turn->position == 0 || (is_older && search->prefix.is_exhausted))
        return;
    if (is_older)
        find_version(search, turn->position);
    machine->version = search->prefix.version;
    machine->message = search->prefix.message;
}

static int compare_turns(const void *left, const void *right)
{
    const struct turn *one = left, *other = right;
    if (one->weight != other->weight)
        return one->weight > other->weight ? -1 : 1;
    if (one->machine->group != other->machine->group)
        return one->machine->group < other->machine->group ? -1 : 1;
    return (one->position < other->position) - (one->position > other->position);
}

static struct turn turn_of(const struct machine_list *list, struct machine *machine)
{
    const struct machine_group *group = &list->groups[machine->group];
    const struct ca_consumer_info *report = machine->facts.report;
    bool is_ok = group->counts[MACHINE_OK] == group->total;
    return (struct turn){group->total + (is_ok ? 0 : list->count),
                         report->live > 0 ? report->live : report->position, machine};
}

/* Fills `turns` with the selected machines in lookup order, and returns their number. */
static size_t order_turns(const struct machine_list *list,
                          const struct machine_selection *selection, struct turn *turns)
{
    struct machine **selected = machine_list_select(list, selection);
    size_t count = 0;
    for (; selected[count] != NULL; count++)
        turns[count] = turn_of(list, selected[count]);
    qsort(turns, count, sizeof *turns, compare_turns);
    bytes_free(selected);
    return count;
}

size_t machine_versions_read(struct machine_list *list, struct ca *ca,
                             const struct machine_selection *selection)
{
    struct search search = {.list = list, .ca = ca, .until_ms = clock_now_ms() + SEARCH_MS};
    struct turn *turns = bytes_zeroed(list->count + 1, sizeof *turns);
    size_t count = order_turns(list, selection, turns), done = 0;
    uint32_t timeout_ms = node_reach_swap_timeout(ca, SEARCH_MS);
    for (; done < count && clock_now_ms() < search.until_ms; done++) {
        if (done == 0 || turns[done].machine->group != turns[done - 1].machine->group)
            begin_prefix(&search, turns[done].machine->facts.report->prefix);
        take_turn(&search, &turns[done]);
    }
    node_reach_swap_timeout(ca, timeout_ms);
    consumer_list_close(&search.answers);
    bytes_free(turns);
    return count - done;
}
