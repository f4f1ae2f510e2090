/* introduction_test.c - whether a server founds a cluster, joins one, or waits. */
#include "discovery/introduction.h"

#include "tests/kit/test.h"

#include <stdio.h>

#define KEY "0123456789012345678901234567890123456789"

static struct introduction greeted;

static struct found_server peer(const char *host, char key)
{
    struct found_server found;
    char text[128];
    const char *reason;
    snprintf(text, sizeof text, "tcp://%s:7602 %c%s", host, key, KEY + 1);
    CHECK(found_server_parse(SPAN_TEXT(text), &found, &reason));
    return found;
}

static struct contact *add(const char *host, char key, const char *name)
{
    char endpoint[128];
    snprintf(endpoint, sizeof endpoint, "tcp://%s:7603", host);
    struct contact *contact = introduction_add(&greeted, endpoint);
    contact->replied = true;
    contact->peer = peer(host, key);
    snprintf(contact->name, sizeof contact->name, "%s", name);
    return contact;
}

/* Three new servers, of which this is the first. */
static int set_up(void **state)
{
    greeted = (struct introduction){.self.role = "founding"};
    greeted.self.peer = peer("10.0.0.1", 'a');
    add("10.0.0.1", 'a', "n1");
    add("10.0.0.2", 'b', "n2");
    add("10.0.0.3", 'c', "n3");
    return 0;
}

static enum introduction_phase decide(const char *reason)
{
    struct introduction_decision decision;
    introduction_decide(&greeted, &decision);
    if (strstr(decision.reason, reason) == NULL)
        fail_msg("'%s' is not in: %s", reason, decision.reason);
    return decision.phase;
}

TEST(a_cluster_is_founded_once_every_address_has_replied)
{
    greeted.at[2].peer = (struct found_server){0};
    snprintf(greeted.at[2].problem, sizeof greeted.at[2].problem, "Connection refused");
    CHECK(decide("tcp://10.0.0.3:7603: Connection refused; start it") == INTRODUCTION_WAITS);
    greeted.at[2].peer = peer("10.0.0.3", 'c');
    CHECK(decide("") == INTRODUCTION_FOUNDS);
    CHECK(!introduction_is_hint(&greeted, &greeted.at[0], INTRODUCTION_FOUNDS));
    CHECK(introduction_is_hint(&greeted, &greeted.at[1], INTRODUCTION_FOUNDS));
}

TEST(nobody_founds_with_a_certificate_that_has_ended)
{
    greeted.at[1].has_ended = true;
    CHECK(decide("10.0.0.2:7603: its certificate has expired") == INTRODUCTION_WAITS);
    snprintf(greeted.self.role, sizeof greeted.self.role, "follower");
    CHECK(decide("") == INTRODUCTION_IS_MEMBER);
    CHECK(introduction_is_hint(&greeted, &greeted.at[1], INTRODUCTION_IS_MEMBER));
}

TEST(with_names_only_these_found_it)
{
    greeted.expect = "n1, n2";
    greeted.at[2].peer.text[0] = '\0'; /* one that is not expected may be silent */
    CHECK(decide("") == INTRODUCTION_FOUNDS);
    greeted.at[2].peer = peer("10.0.0.3", 'c');
    CHECK(introduction_is_hint(&greeted, &greeted.at[1], INTRODUCTION_FOUNDS));
    CHECK(!introduction_is_hint(&greeted, &greeted.at[2], INTRODUCTION_FOUNDS));
    CHECK(introduction_is_hint(&greeted, &greeted.at[2], INTRODUCTION_IS_MEMBER));
}

TEST(an_existing_cluster_is_joined_even_if_others_are_silent)
{
    struct introduction_decision decision;
    snprintf(greeted.at[2].cluster, sizeof greeted.at[2].cluster, "abc");
    greeted.at[1].peer.text[0] = '\0';
    introduction_decide(&greeted, &decision);
    CHECK(decision.phase == INTRODUCTION_JOINS);
    uint32_t contact;
    CHECK(introduction_find_contact(&greeted, 0, &contact) && contact == 2);
}

TEST(a_member_asks_the_servers_of_its_cluster_that_reply)
{
    uint32_t contact;
    greeted.self = (struct introduction_self){peer("10.0.0.9", 'a'), "follower", "abc", 0};
    greeted.at[0] = (struct contact){.endpoint = "tcp://10.0.0.1:7603"}; /* its former address */
    CHECK(!introduction_find_contact(&greeted, 0, &contact));
    for (uint32_t i = 1; i < 3; i++)
        snprintf(greeted.at[i].cluster, sizeof greeted.at[i].cluster, "abc");
    CHECK(introduction_find_contact(&greeted, 0, &contact) && contact == 1);
    CHECK(introduction_find_contact(&greeted, 2, &contact) && contact == 2);
    CHECK(introduction_find_contact(&greeted, 3, &contact) && contact == 1);
}

TEST(of_two_histories_a_server_asks_its_own_or_that_of_join)
{
    uint32_t contact;
    greeted.self = (struct introduction_self){peer("10.0.0.9", 'z'), "follower", "abc", 3};
    for (uint32_t i = 0; i < 3; i++) {
        snprintf(greeted.at[i].cluster, sizeof greeted.at[i].cluster, "abc");
        greeted.at[i].history = i + 1;
    }
    CHECK(introduction_find_contact(&greeted, 0, &contact) && contact == 2);
    strcpy(greeted.self.role, "outside");
    greeted.join = greeted.at[1].endpoint;
    CHECK(introduction_find_contact(&greeted, 0, &contact) && contact == 1);
    greeted.join = NULL;
    greeted.at[0].is_retired = true;
    CHECK(introduction_find_contact(&greeted, 0, &contact) && contact == 1);
}

TEST(the_reason_names_a_server_that_cannot_be_reached)
{
    greeted.expect = "n1,n2,n3";
    greeted.at[2] = (struct contact){.endpoint = "tcp://n3:7603", .problem = "unknown host"};
    CHECK(decide("tcp://n3:7603: unknown host") == INTRODUCTION_FOUNDS);
    snprintf(greeted.self.role, sizeof greeted.self.role, "outside");
    CHECK(decide("tcp://n3:7603: unknown host") == INTRODUCTION_WAITS);
}

TEST(a_server_whose_list_names_a_lost_site_is_told_about_join)
{
    greeted.at[2] = (struct contact){.endpoint = "tcp://n3:7603", .problem = "No route to host"};
    CHECK(decide("after a failover, set `join`") == INTRODUCTION_WAITS);
}

TEST(a_server_that_is_not_expected_founds_nothing)
{
    snprintf(greeted.self.role, sizeof greeted.self.role, "outside");
    CHECK(decide("not set up to bootstrap") == INTRODUCTION_WAITS);
}

TEST(of_two_clusters_it_joins_neither)
{
    snprintf(greeted.at[1].cluster, sizeof greeted.at[1].cluster, "abc");
    snprintf(greeted.at[2].cluster, sizeof greeted.at[2].cluster, "def");
    CHECK(decide("10.0.0.2:7603 is in cluster abc") == INTRODUCTION_WAITS);
    CHECK(decide("10.0.0.3:7603 in cluster def") == INTRODUCTION_WAITS);
}

TEST(a_member_stays_one_and_a_removed_one_stays_out)
{
    snprintf(greeted.self.role, sizeof greeted.self.role, "follower");
    CHECK(decide("") == INTRODUCTION_IS_MEMBER);
    greeted.count = 0; /* it was given no address: there is nothing to do */
    CHECK(decide("") == INTRODUCTION_WAITS);
    snprintf(greeted.self.role, sizeof greeted.self.role, "removed");
    CHECK(decide("member add") == INTRODUCTION_WAITS);
}

TEST(credentials_that_were_copied_are_noticed)
{
    greeted.at[1].peer = peer("10.0.0.2", 'a');
    snprintf(greeted.at[1].name, sizeof greeted.at[1].name, "n1");
    CHECK(decide("key_twice") == INTRODUCTION_WAITS && decide("n1.cred") == INTRODUCTION_WAITS);
    CHECK(decide("10.0.0.1:7602") == INTRODUCTION_WAITS);
    CHECK(decide("10.0.0.2:7602") == INTRODUCTION_WAITS);
}

TEST(more_than_64_addresses_are_counted)
{
    char endpoint[64];
    for (uint32_t i = 0; i < 70; i++) {
        snprintf(endpoint, sizeof endpoint, "tcp://h%u:7603", i);
        introduction_add(&greeted, endpoint);
        introduction_add(&greeted, endpoint);
    }
    CHECK(greeted.count == CONTACTS_MAX && greeted.dropped == 2 * 9);
}

TEST_MAIN_FIXTURE(set_up, NULL)
