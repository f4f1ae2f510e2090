"""The gateway with many connections, and with clients that have gone."""
import contextlib
import os
import resource
import signal
import socket

from kit.changes import write
from kit.files import read_text
from kit.gateway import (EVENTS, WRK_CONNECTIONS, Gateway, gauge, ids_until_live, last_event_id, node_and_gateway,
                         read_until, send, wait_consumers, wait_until_unused, wrk)
from kit.harness import alone_when_long, check, long_only, wait_for
from kit.machine import need_program


def is_stopped(pid):
    """Whether all threads of the process have stopped."""
    states = []
    for thread in os.listdir("/proc/%d/task" % pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            states.append(read_text("/proc/%d/task/%s/stat" % (pid, thread)).rpartition(")")[2].split()[0])
    return set(states) == {"T"}


def test_gateway_serves_a_full_batch_of_connections(sandbox):
    """libmicrohttpd takes 128 events from the kernel at a time."""
    gateway = Gateway(sandbox, sandbox.cluster(1).nodes)
    lines = [socket.create_connection(("127.0.0.1", gateway.port), 5) for _ in range(256)]
    for count in (256, 127, 128, 129, 256):
        gateway.process.send_signal(signal.SIGSTOP)
        wait_for("the gateway to stop", lambda: is_stopped(gateway.process.pid), every=0.002)
        for line in lines[:count]:
            line.sendall(b"HEAD /health HTTP/1.1\r\nHost: localhost\r\n\r\n")
        gateway.process.send_signal(signal.SIGCONT)
        for line in lines[:count]:
            try:
                read_until(line, "\r\n\r\n")
            except TimeoutError:
                check(False, "%d simultaneous requests get no reply" % count)
    for line in lines:
        line.close()


@long_only
@alone_when_long
def test_gateway_does_not_stall_under_wrk(sandbox):
    need_program("wrk")
    gateway = Gateway(sandbox, sandbox.cluster(1).nodes)
    gateway.write({"key": "k", "data": 1})
    for connections in WRK_CONNECTIONS:
        for request in (("GET", "/health", ""), ("GET", "/keys/k", ""), ("POST", "/changes", "1")):
            wait_until_unused(gateway)
            _, trouble = wrk(sandbox, gateway.url, request, 2, connections)
            check(not trouble, "%s %s with %d connections: %s" % (*request[:2], connections, trouble))


def test_gateway_notices_clients_that_have_gone(sandbox):
    node, gateway = node_and_gateway(sandbox, "--connections", "9")
    for path, headers in (("/changes?block=300", {}), ("/changes", EVENTS)):
        lines = [send(gateway, path, headers) for _ in range(8)]
        for line in lines if headers else ():
            read_until(line, "data: {}\n\n")
        wait_consumers(gateway, 8)
        for line in lines:
            line.close()
        wait_for("the connections of %s to be closed" % path, lambda: gauge(gateway, "connections") == 1,
                 seconds=10)  # before a keep-alive would find them closed
    with send(gateway, "/changes", EVENTS) as line:
        line.shutdown(socket.SHUT_WR)  # as `nc -N` does; it is still there
        read_until(line, "event: live")
        read_until(line, '"_id":%d' % write(node, {"data": "x"}))


def test_gateway_lets_a_browser_resume_after_too_many_connections(sandbox):
    node, gateway = node_and_gateway(sandbox, "--connections", "1")
    write(node, {"data": "before the stream"})
    with send(gateway, "/changes", EVENTS) as line:
        read_until(line, "event: live")
        code, _, text = gateway.ask("GET", "/changes", None, EVENTS)
    check(code == 200 and b"too many connections" in text, "a browser gives up after %d %s" % (code, text))
    missed = write(node, {"data": "before it comes back"})
    gateway.process.kill()
    gateway.process.wait()
    gateway.start()
    check(ids_until_live(gateway, "/changes", last_event_id(text.decode())) == [missed], "after %s" % text)


def test_streams_of_several_daemons_get_only_their_own_changes(sandbox):
    """A daemon of libmicrohttpd gets 64 connections."""
    node, gateway = node_and_gateway(sandbox)
    lines = [send(gateway, "/changes?tag=t%d/*" % number, EVENTS) for number in range(150)]
    for line in lines:
        read_until(line, "data: {}\n\n")
    write(node, *[{"tags": ["t%d/a" % number], "data": "end"} for number in range(len(lines))])
    for number, line in enumerate(lines):
        text = read_until(line, "end")
        check(text.count("data: ") == 1 and "t%d/a" % number in text, text)
        line.close()
    wait_until_unused(gateway)


def test_gateway_accepts_again_after_it_has_run_out_of_descriptors(sandbox):
    _, gateway = node_and_gateway(sandbox)
    pid = gateway.process.pid
    limit = len(os.listdir("/proc/%d/fd" % pid)) + 30
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (limit, limit))
    lines = [socket.create_connection(("127.0.0.1", gateway.port), 5) for _ in range(60)]
    wait_for("the last descriptor", lambda: len(os.listdir("/proc/%d/fd" % pid)) >= limit)
    with send(gateway, "/health") as waiting:
        for line in lines:
            line.close()
        check(" 200 " in read_until(waiting, "\r\n\r\n"), "the connection that had to wait")
