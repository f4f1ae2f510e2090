"""A gateway whose credentials permit it to read only a part of the log."""
import json

from gateway import Gateway, Stream
from gateway_kit import EVENTS, Tenant, gauge, ids_of, ids_until_live, read_until, send, write
from harness import check, wait_for

OWN, OTHER = {"tags": ["shop/eu"]}, {"tags": ["bank"]}


def test_gateway_of_a_tenant_delivers_changes_whose_ids_have_gaps(sandbox):
    tenant = Tenant(sandbox)
    gateway = Gateway(sandbox, [], *tenant.flags, api=tenant.api)
    stream = Stream([gateway], "/changes")
    stream.wait_event("live")
    wanted = [write(tenant.node, OWN)]
    wait_for("the first change", 10, lambda: stream.ids == wanted)
    with send(gateway, "/changes?since=1&block=20") as line:
        wait_for("the long poll", 10, lambda: gauge(gateway, "streams") == 2)
        wanted.append(write(tenant.node, OTHER, OWN))
        page = json.loads(read_until(line, "firstId").partition("\r\n\r\n")[2])
    check(ids_of(page) == wanted[1:], "%r" % page)
    wait_for("the change after a gap", 10, lambda: stream.ids == wanted)
    after_gap = stream.last
    wanted += [write(tenant.node, *[OTHER] * gap, OWN) for gap in (0, 1000, 1000, 5)]
    wait_for("all changes", 10, lambda: stream.ids == wanted)
    check(gateway.process.poll() is None, gateway.said())
    check(ids_until_live(gateway, "/changes", {"Last-Event-ID": after_gap}) == wanted[2:], "a resumed stream")
    check(ids_of(gateway.json("GET", "/changes?cursor=" + page["next"])) == wanted[2:], "the cursor of the long poll")


def test_gateway_of_a_tenant_rejects_a_stream_that_it_may_not_read(sandbox):
    tenant = Tenant(sandbox)
    gateway = Gateway(sandbox, [], *tenant.flags, api=tenant.api)
    with send(gateway, "/changes?tag=bank", EVENTS) as line:
        reply = read_until(line, "\r\n\r\n")
    check(" 403 " in reply, "it would wait for ever: %s" % reply)
