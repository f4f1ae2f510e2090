/* claimants.h - the processes that have claimed a consumer name at this node, and the checks of a
 * claim. seats.c tells them when to claim again. */
#ifndef API_WRITE_CLAIMANTS_H
#define API_WRITE_CLAIMANTS_H

#include "api/core/process.h"

enum claimant_state : uint8_t { CLAIMANT_ASKING, CLAIMANT_ACTIVE, CLAIMANT_STANDBY };

struct claimant {
    struct hash_link link;
    uint64_t conn; /* with the next two, its route; 0 if it has left */
    bool keyed;
    uint8_t frames;
    struct usage_hold hold;
    enum claimant_state state;
    bool has_seat; /* also while it asks again */
    bool is_contested;
    uint64_t process;
    uint64_t release_ms; /* when to propose its release; 0 while it is connected */
    uint8_t name[];
};

/* Checks the fields of a consumer's report that concern its seat. For a claim, notes the sender and
 * adds this node's seat; `body` then has the body of `entry`. */
struct refusal claimants_on_put(struct api *api, const struct frontend_route *route,
                                struct entry *entry, struct bytes *body);

struct claimant *claimants_add(struct api *api, struct span name, uint64_t process);
void claimants_forget(struct api *api, struct claimant *claimant);
struct frontend_route claimants_route_of(const struct claimant *claimant);

/* Sends `claim_again`. */
void claimants_notify(struct api *api, const struct claimant *claimant, bool is_elsewhere);

/* Returns the slot in which the last release of this process is noted. */
struct seat_release *claimants_release_of(struct api *api, struct span name, uint64_t process,
                                          uint64_t *hash);

uint64_t seats_own(const struct api *api);

#endif
