"""Where pages, long polls and streams of the gateway start, and where they resume."""
import signal
import time

from kit.changes import write
from kit.gateway import (EVENTS, Stream, body_of, ids_of, ids_until_live, last_event_id, node_and_gateway, read_until,
                         send, wait_consumers)
from kit.harness import PATIENCE_S, check, wait_for
from kit.retention import trim_with_noise


def test_gateway_does_not_evaluate_a_relative_time_again(sandbox):
    node, gateway = node_and_gateway(sandbox)
    first = gateway.write({"data": 1})
    with send(gateway, "/changes?since-time=-1h", EVENTS) as line:
        start = last_event_id(read_until(line, "event: live").partition("id: ca1")[0])
    missed = write(node, {"data": "2"})
    # The client comes back when its relative time has moved past the change that it has missed.
    path = "/changes?since-time=now"
    check(ids_until_live(gateway, path, {"Last-Event-ID": first["cursor"]}) == [missed], "a stream")
    check(ids_until_live(gateway, path, start) == [1, missed], "a stream that was cut before its first change")
    for more in ("", "&block=5"):
        check(ids_of(gateway.json("GET", path + "&cursor=" + first["cursor"] + more)) == [missed], "a page" + more)


def test_gateway_keeps_to_a_time_in_the_future(sandbox):
    node, gateway = node_and_gateway(sandbox)
    path = "/changes?since-time=@%d" % (time.time() + 3600)
    early, every = Stream([gateway], path), Stream([gateway], "/changes")
    early.wait_event("live")
    every.wait_event("live")
    with send(gateway, path + "&block=1") as line:
        wait_consumers(gateway, 3)
        write(node, {"data": "too early"})
        wait_for("the change", lambda: every.ids)
        check('"changes":[]' in read_until(line, "firstId") and not early.ids, "a change before since-time")


def test_gateway_starts_at_the_oldest_change_as_a_410_advises(sandbox):
    node, gateway = node_and_gateway(sandbox)
    lost = gateway.write({"tags": ["noise"]})
    check(ids_of(gateway.json("GET", "/changes?oldest=true")) == [1], "before any trim")
    first = trim_with_noise(node, lost["_id"])
    kept = list(range(first, write(node, {"tags": ["last"]}) + 1))
    for path, headers in (("", {}), ("?block=5", {}), ("?since=0", EVENTS), ("?since-time=-1h", {}),
                          ("?oldest=true", dict(EVENTS, **{"Last-Event-ID": lost["cursor"]}))):
        gone = gateway.json("GET", "/changes" + path, None, headers, status=410)
        check("oldest=true" in gone["error"] and gone["firstId"] == first, "%s: %r" % (path, gone))
    for query in ("oldest=true", "oldest=1", "oldest=true&block=5", "oldest=false&since=%d" % (first - 1)):
        check(ids_of(gateway.json("GET", "/changes?" + query)) == kept, query)
    check(ids_until_live(gateway, "/changes?oldest=true") == kept, "a stream")
    check(ids_until_live(gateway, "/changes?oldest=1&tag=last") == kept[-1:], "a stream with a tag")
    cursor = gateway.json("GET", "/changes?oldest=1&limit=2")["next"]
    check(ids_until_live(gateway, "/changes?oldest=true", {"Last-Event-ID": cursor}) == kept[2:], "Last-Event-ID wins")
    check(ids_until_live(gateway, "/changes?since-time=@1e9", {"Last-Event-ID": cursor}) == kept[2:],
          "a stream whose original start was trimmed")
    for other in ("since=0", "cursor=" + cursor, "since-time=-1h"):
        check("oldest" in gateway.json("GET", "/changes?oldest=true&" + other, status=400)["error"], other)
    with send(gateway, "/changes?oldest=true&tag=later&block=20") as line:
        wait_consumers(gateway, 1)
        later = write(node, {"tags": ["later"]})
        page = body_of(line)
        check(ids_of(page) == [later], "a long poll that has to wait: %r" % page)


def test_gateway_lets_a_browser_resume_after_a_restart(sandbox):
    node, gateway = node_and_gateway(sandbox)
    write(node, {"data": "before the stream"})
    with send(gateway, "/changes", EVENTS) as line:
        start = last_event_id(read_until(line, "event: live").partition("event: live")[0])
    gateway.process.send_signal(signal.SIGTERM)
    wait_for("the gateway to stop", lambda: gateway.ask("GET", "/ready")[0] == 503, every=0.002)
    code, _, text = gateway.ask("GET", "/changes", None, EVENTS)
    check(code == 200 and text.startswith(b"retry: "), "a browser gives up after %d %s" % (code, text))
    missed = write(node, {"data": "while the gateway is away"})
    gateway.process.wait(PATIENCE_S)
    gateway.start()
    check(ids_until_live(gateway, "/changes", last_event_id(text.decode())) == [missed], "after %s" % text)
    check(ids_until_live(gateway, "/changes", start) == [missed], "a stream that was cut before `live`")


def test_gateway_starts_a_stream_after_the_last_write(sandbox):
    """The thread that follows the log for all streams may lag behind a write that was acknowledged."""
    node, gateway = node_and_gateway(sandbox)
    Stream([gateway], "/changes?tag=quiet").wait_event("live")
    for _ in range(10):
        last = write(node, *[{"data": "x" * 100}] * 1000)
        with send(gateway, "/changes", EVENTS) as line:
            start = last_event_id(read_until(line, "data: {}").partition("data: ")[0])["Last-Event-ID"]
        check(int(start.split(".")[3]) == last, "the log ends at %d, and the stream starts at %s" % (last, start))
