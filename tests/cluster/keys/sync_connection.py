"""A machine that can no longer open a connection to the cluster does not pass a release."""
import contextlib
import socket

from kit.files import text_of
from kit.gate import Gate
from kit.harness import check
from kit.stages import start_fleet, version


def test_a_machine_that_keeps_only_its_old_connection_reverts(sandbox):
    fleet = start_fleet(sandbox, [])
    relay = Gate(fleet.endpoint, lambda: False)
    fleet.machine_connection = ["--endpoints", relay.endpoint]
    machine, stages = fleet.add("edge.a").start(), ["--stages", "100%", "--bake", "0s", "--expect", "1"]
    machine.wait_event("healthy", "v1")
    fleet.publish(version("v2"), *stages)
    with contextlib.suppress(OSError):
        relay.listener.shutdown(socket.SHUT_RDWR)
    check(fleet.publish(version("v3"), *stages, code=None).returncode != 0, "the release was promoted")
    machine.check_reloads("v1", "v2", "v3", "v2")
    log = text_of(fleet.home / "edge.a.log")
    check("cannot open a new connection" in log and relay.endpoint in log, log)
