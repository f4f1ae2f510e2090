#include "gateway/cluster/leader_contact.h"

#include "common/clock.h"
#include "common/log.h"

#include <poll.h>
#include <string.h>

enum { IDLE_MS = 100, CHECK_MS = 1000, TIMEOUT_MS = 2000 };

static uint64_t asked_ms(const struct leader_contact *contact)
{
    return __atomic_load_n(&contact->asked_ms, __ATOMIC_RELAXED);
}

/* Returns true if the read succeeded, or if a node rejected the gateway's credentials. A rejection
 * does not count as lost contact, because HTTP requests must report it as a permission error. After
 * a rejection, the follower thread (change_follower.h) ends the waiting requests. */
static bool is_reached(struct ca *ca, enum ca_code code)
{
    return code == CA_OK ||
           (ca != NULL && strcmp(ca_last_error(ca)->name, err_name(ERR_DENIED)) == 0);
}

static void check(struct leader_contact *contact)
{
    struct ca_head head;
    struct ca *ca = cluster_handle_get(&contact->handle);
    if (asked_ms(contact) == 0)
        __atomic_store_n(&contact->asked_ms, clock_now_ms(), __ATOMIC_RELAXED);
    enum ca_code code = ca != NULL ? ca_head(ca, &head) : CA_NOMEM;
    if (is_reached(ca, code))
        __atomic_store_n(&contact->asked_ms, 0, __ATOMIC_RELAXED);
    if (code != CA_OK && code != CA_TIMEOUT && code != CA_NO_LEADER)
        cluster_handle_close(&contact->handle); /* reopen, in case the log was restored */
}

static int run(void *self)
{
    struct leader_contact *contact = self;
    uint64_t due_ms = 0;
    bool was_lost = false;
    while (!__atomic_load_n(&contact->stops, __ATOMIC_RELAXED)) {
        bool is_used = __atomic_load_n(&contact->users, __ATOMIC_RELAXED) > 0;
        if (asked_ms(contact) > 0 || (is_used && clock_now_ms() >= due_ms)) {
            due_ms = clock_now_ms() + CHECK_MS;
            check(contact);
        }
        bool is_lost = leader_contact_is_lost(contact);
        if (is_lost && !was_lost)
            log_warn("leader_contact_lost", kv_u64("for_ms", clock_now_ms() - asked_ms(contact)));
        was_lost = is_lost;
        poll(NULL, 0, IDLE_MS);
    }
    cluster_handle_close(&contact->handle);
    return 0;
}

enum err leader_contact_open(struct leader_contact *contact, const struct cluster_access *access)
{
    contact->handle = (struct cluster_handle){
        .access = access, .options = {.timeout_ms = TIMEOUT_MS, .linearizable = true}, .only = -1};
    return worker_start(&contact->worker, "contact", run, contact);
}

void leader_contact_stop(struct leader_contact *contact)
{
    __atomic_store_n(&contact->stops, true, __ATOMIC_RELAXED);
}

void leader_contact_close(struct leader_contact *contact)
{
    leader_contact_stop(contact);
    worker_join(&contact->worker);
}

void leader_contact_add_user(struct leader_contact *contact)
{
    __atomic_add_fetch(&contact->users, 1, __ATOMIC_RELAXED);
}

void leader_contact_remove_user(struct leader_contact *contact)
{
    __atomic_sub_fetch(&contact->users, 1, __ATOMIC_RELAXED);
}

bool leader_contact_is_lost(const struct leader_contact *contact)
{
    uint64_t since_ms = asked_ms(contact);
    return since_ms > 0 && clock_now_ms() >= since_ms + LEADER_CONTACT_LOST_MS;
}
