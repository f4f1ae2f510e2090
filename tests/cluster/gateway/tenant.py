"""A gateway whose credentials, or a token whose terms, permit reading only a part of the log."""
import os

from kit.changes import write
from kit.gateway import (EVENTS, READ_THREADS, Gateway, Stream, Tenant, body_of, ids_of, ids_until_live, new_token,
                         read_until, send, token_flags, wait_consumers)
from kit.harness import ask_until, check, wait_for
from kit.retention import trim_with_noise

OWN, OTHER = {"tags": ["shop/eu"]}, {"tags": ["bank"]}


def start(sandbox):
    tenant = Tenant(sandbox)
    return tenant, Gateway(sandbox, [], *tenant.flags, api=tenant.api)


def live_stream(gateway, path="/changes"):
    stream = Stream([gateway], path)
    stream.wait_event("live")
    return stream


def test_gateway_of_a_tenant_delivers_changes_whose_ids_have_gaps(sandbox):
    tenant, gateway = start(sandbox)
    stream = live_stream(gateway)
    wanted = [write(tenant.node, OWN)]
    wait_for("the first change", lambda: stream.ids == wanted)
    with send(gateway, "/changes?since=1&block=20") as line:
        wait_consumers(gateway, 2)
        wanted.append(write(tenant.node, OTHER, OWN))
        page = body_of(line)
    check(ids_of(page) == wanted[1:], "%r" % page)
    wait_for("the change after a gap", lambda: stream.ids == wanted)
    after_gap = stream.last
    wanted += [write(tenant.node, *[OTHER] * gap, OWN) for gap in (0, 1000, 1000, 5)]
    wait_for("all changes", lambda: stream.ids == wanted)
    check(gateway.process.poll() is None, gateway.said())
    check(ids_until_live(gateway, "/changes", {"Last-Event-ID": after_gap}) == wanted[2:], "a resumed stream")
    check(ids_of(gateway.json("GET", "/changes?cursor=" + page["next"])) == wanted[2:], "the cursor of the long poll")


def test_gateway_of_a_tenant_rejects_a_stream_that_it_may_not_read(sandbox):
    tenant, gateway = start(sandbox)
    with send(gateway, "/changes?tag=bank", EVENTS) as line:
        reply = read_until(line, "\r\n\r\n")
    check(" 403 " in reply, "it would wait for ever: %s" % reply)


def test_gateway_of_a_tenant_keeps_quiet_consumers_across_a_trim(sandbox):
    tenant, gateway = start(sandbox)
    stream = live_stream(gateway)
    with send(gateway, "/changes?block=60") as line:
        wait_consumers(gateway, 2)
        trim_with_noise(tenant.node, write(tenant.node, OTHER))
        wanted = [write(tenant.node, OWN)]
        page = body_of(line)
    check("changes" in page and ids_of(page) == wanted, "%r" % page)
    wait_for("the change", lambda: stream.ids or stream.events[1:])
    check(stream.ids == wanted and stream.turn == 1, "%r %r" % (stream.ids, stream.events))


def test_gateway_follows_the_permissions_of_a_renewed_certificate(sandbox):
    tenant, gateway = start(sandbox)
    shop = live_stream(gateway, "/changes?tag=shop/eu")
    own = write(tenant.node, OWN)
    wait_for("a change", lambda: shop.ids == [own])
    tenant.sign("shop/*", "bank")
    bank = live_stream(gateway, "/changes?tag=bank&since=%d" % own)
    last = write(tenant.node, OTHER, OWN)
    wait_for("both changes", lambda: (bank.ids, shop.ids) == ([last - 1], [own, last]))
    tenant.sign("bank")
    check("E_DENIED" in shop.wait_event("end")[0], "%r" % shop.events)
    later = write(tenant.node, OTHER)
    wait_for("the stream that is still permitted", lambda: bank.ids == [last - 1, later])
    check(bank.turn == 1, "it was not interrupted")


def test_gateway_ends_its_consumers_when_its_key_is_revoked(sandbox):
    tenant, gateway = start(sandbox)
    stream = live_stream(gateway)
    with send(gateway, "/changes?block=60") as line:
        wait_consumers(gateway, 2)
        tenant.run("authority", "revoke", "ca", "web", "--endpoints", tenant.api)
        check("E_DENIED" in stream.wait_event("end")[0], "%r" % stream.events)
        check(body_of(line)["code"] == "E_DENIED", "the long poll")


def test_gateway_delivers_although_its_follower_cannot_start(sandbox):
    tenant, gateway = start(sandbox)
    for _ in range(2 * READ_THREADS):  # these threads connect; the follower does so only for the first consumer
        gateway.json("GET", "/changes")
    os.remove(tenant.flags[1])
    stream = live_stream(gateway)
    with send(gateway, "/changes?block=60") as line:
        wait_for("the failure of the follower", lambda: "follower_restarts" in gateway.said())
        wanted = [write(tenant.node, OWN)]
        wait_for("the change", lambda: stream.ids == wanted)
        check(ids_of(body_of(line)) == wanted, "the long poll")


def gateway_with_token(sandbox):
    """Returns a node, a gateway with all permissions, and the header of a token for `south/*`."""
    node = sandbox.cluster(1).nodes[0]
    south, line = new_token("south", "--read", "south/*")
    return node, Gateway(sandbox, [node], *token_flags(sandbox, line)), south


def test_a_scan_with_a_token_names_no_key_outside_its_prefix(sandbox):
    node, gateway, south = gateway_with_token(sandbox)
    write(node, *[{"key": name + "/SECRET", "tags": [name + "/a"]} for name in ("north", "west")])
    for after in ("", "&after=a", "&after=south/"):
        page = gateway.json("GET", "/keys?prefix=south/" + after, None, south)
        check(page["atEnd"] and "SECRET" not in repr(page), "%r: %r" % (after, page))


def test_a_token_cannot_tell_a_foreign_key_from_an_absent_one(sandbox):
    node, gateway, south = gateway_with_token(sandbox)
    write(node, {"key": "north/present", "tags": ["north/a"]})
    errors = [gateway.json("GET", "/keys/north/" + key, None, south, 404) for key in ("present", "absent")]
    check(errors[0] == errors[1], "%r" % errors)


def test_a_token_cannot_test_a_guess_of_a_change_hash(sandbox):
    node, gateway, south = gateway_with_token(sandbox)
    write(node, {"tags": ["north/a"]})
    right = ask_until(node.places()["api"], "head", "head_is")["cursor"]
    pages = [gateway.json("GET", "/changes?cursor=" + guess, None, south) for guess in (right, right[:-64] + "1" * 64)]
    check(pages[0] == pages[1], "%r" % pages)
