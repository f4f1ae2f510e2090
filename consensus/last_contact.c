#include "consensus/last_contact.h"

#include "common/clock.h"
#include "common/hash.h"
#include "common/log.h"
#include "common/text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

static const char file_name[] = "identity/last-contact";

enum { SAVE_MS = 1000, NS_PER_MS = 1000000 };

/* The content of the file. */
struct record {
    struct raft_commit_point committed;
    uint64_t wall_ms; /* wall-clock time of the last contact */
    uint64_t checksum;
};

static uint64_t checksum_of(const struct record *record)
{
    return hash_crc32c(0, SPAN(record, offsetof(struct record, checksum)));
}

static int open_file(const struct last_contact *contact, int flags)
{
    char path[PATH_MAX];
    path_join(path, sizeof path, contact->data, file_name);
    return open(path, flags | O_CLOEXEC, 0600);
}

static void save(struct last_contact *contact, uint64_t now_ms)
{
    struct record record = {.committed = contact->committed,
                            .wall_ms = clock_wall_ns(NULL) / NS_PER_MS -
                                       last_contact_age_ms(contact, now_ms)};
    record.checksum = checksum_of(&record);
    if (contact->fd == 0)
        contact->fd = open_file(contact, O_WRONLY | O_CREAT);
    bool is_saved =
        contact->fd > 0 && pwrite(contact->fd, &record, sizeof record, 0) == sizeof record;
    if (!is_saved && !contact->has_warned)
        log_warn("last_contact_not_saved", kv_text("reason", strerror(errno)));
    contact->has_warned = !is_saved;
    contact->fd = contact->fd > 0 ? contact->fd : 0;
    contact->saved_ms = contact->at_ms;
}

/* Removes the file when a replica is promoted. A voter does not update the file, so after a restart
 * it would otherwise report the time of its promotion as its last contact. */
static void discard(struct last_contact *contact)
{
    char path[PATH_MAX];
    if (contact->fd > 0)
        close(contact->fd);
    contact->fd = 0;
    contact->committed = (struct raft_commit_point){0};
    unlink(path_join(path, sizeof path, contact->data, file_name));
}

void last_contact_open(struct last_contact *contact, const char *data, uint64_t now_ms)
{
    struct record record;
    *contact = (struct last_contact){.data = data, .at_ms = now_ms, .saved_ms = now_ms};
    int fd = open_file(contact, O_RDONLY);
    if (fd < 0)
        return;
    contact->is_known = read(fd, &record, sizeof record) == sizeof record &&
                        record.checksum == checksum_of(&record);
    close(fd);
    if (!contact->is_known)
        return;
    uint64_t wall_ms = clock_wall_ns(NULL) / NS_PER_MS;
    contact->committed = record.committed;
    contact->age_ms = wall_ms > record.wall_ms ? wall_ms - record.wall_ms : 0;
}

void last_contact_close(struct last_contact *contact)
{
    if (contact->fd > 0)
        close(contact->fd);
    *contact = (struct last_contact){0};
}

void last_contact_update(struct last_contact *contact, const struct raft_status *status,
                         uint64_t now_ms)
{
    if (status->leader != 0) {
        contact->is_known = true;
        contact->age_ms = 0;
        contact->at_ms = status->role == ROLE_LEADER ? now_ms : status->leader_heard_ms;
    }
    if (status->is_voter && status->leader != 0 && contact->committed.index != 0)
        discard(contact);
    const struct raft_commit_point *committed = &status->replica_commit;
    bool is_outdated = contact->at_ms >= contact->saved_ms + (status->leader != 0 ? SAVE_MS : 1);
    if (committed->index == 0 || !contact->is_known ||
        (!is_outdated && committed->index == contact->committed.index))
        return;
    contact->committed = *committed;
    save(contact, now_ms);
}

uint64_t last_contact_age_ms(const struct last_contact *contact, uint64_t now_ms)
{
    return contact->is_known ? max_u64(1, contact->age_ms + now_ms - contact->at_ms) : 0;
}
