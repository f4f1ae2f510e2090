"""The rows of fleet.py for `publish --stages`."""
import os
import random
import statistics
import time

import fleet_files
from fleet_consumers import ROUNDS, Bench, seconds_of, stop
from fleet_names import create_names, host_names
from kit.commands import CHANGEAGENT
from kit.gate import Gate
from kit.harness import check, wait_for
from kit.nodes import feature_level, wait_level
from kit.releases import LEVEL
from kit.scripted_machines import ScriptedMachines

STAGES, HEALTH_INTERVAL_S = ["1", "10%", "100%"], 1
REAL_MACHINES = 4


def stages(bench: Bench) -> None:
    count, source = bench.scaled(200, least=20), bench.dir / "source"
    source.mkdir()
    if "CHANGEAGENT_BIN" not in os.environ:
        wait_level(bench.leader, LEVEL)
    hooks = ["--reload", "true", "--health", "true", "--health-interval", "%ds" % HEALTH_INTERVAL_S]
    processes = [bench.start_sync("edge.%d" % number, "web/", bench.dir / ("live-%d" % number), *hooks)
                 for number in range(count)]
    bench.wait_rollout(bench.write("web/", 1), "edge.*", count)

    def publish(text: str, *flags: str) -> float:
        time.sleep(1.5)  # a watcher reports at most once a second
        (source / "a.conf").write_text(text)
        return float(seconds_of(bench.command, "publish", source, "web/", "--expect", count, *flags))
    # Each stage adds machines, whose first health command runs one interval after their reload.
    intervals_s = len(STAGES) * HEALTH_INTERVAL_S
    # From feature level 9 on, a machine also waits one interval before it reports a plain publish.
    plain_interval_s = HEALTH_INTERVAL_S * (feature_level(bench.leader) >= 9)
    pairs = [(publish("staged %d" % number, "--stages", ",".join(STAGES), "--bake", "0s") - intervals_s,
              publish("plain %d" % number, "--wait-for", "edge.*") - plain_interval_s) for number in range(ROUNDS)]
    for process in processes:
        stop(process)
    staged, plain = map(statistics.median, zip(*pairs))
    bench.show("%d machines: three stages without a bake" % count, staged / plain, "x", 4, 4,
               "%.2f s and %d s of health intervals; publish --wait-for: %.2f s and %d s" % (
                   staged, intervals_s, plain, plain_interval_s))


def release_bytes(bench: Bench) -> None:
    source, draw, gate = bench.dir / "source", random.Random(1), Gate(bench.endpoints[0], lambda: False)
    text = "".join(fleet_files.file_text(draw) for _ in range(900000 // fleet_files.SIZE))
    source.mkdir()
    (source / "a.conf").write_text(text)
    wait_level(bench.leader, LEVEL)
    bench.command("publish", source, "web/")
    bench.sandbox.run([CHANGEAGENT, "-e", gate.endpoint, "sync", "web/", bench.dir / "live", "--consumer", "edge",
                       "--reload", "true", "--health", "true", "--health-interval", "%ds" % HEALTH_INTERVAL_S],
                      stderr=bench.dir / "sync.txt")
    bench.wait_rollout("web/", "edge")
    first = gate.reply_bytes
    (source / "a.conf").write_text(text + "set $release 2;\n")
    bench.command("publish", source, "web/", "--stages", "100%", "--bake", "0s", "--expect", 1, "--wait-for", "edge")
    staged = gate.reply_bytes - first
    bench.show("bytes of a release of one line, against a first download", staged / first, "x", 1.3, 1.05,
               "%d KB against %d KB" % (staged / 1000, first / 1000))


def large_release(bench: Bench) -> None:
    count, source = bench.scaled(100000, least=5001), bench.dir / "source"
    source.mkdir()
    (source / "a.conf").write_text("staged")
    wait_level(bench.leader, LEVEL)
    head, names = bench.write("web/", 1), host_names(0, count - REAL_MACHINES)
    create_names(bench.endpoints, names, "web/", head)
    scripts = ScriptedMachines(bench.nodes, "web/", names)
    gates = [Gate(bench.endpoints[number % 3], lambda: False) for number in range(REAL_MACHINES)]
    for number, gate in enumerate(gates):
        bench.sandbox.run([CHANGEAGENT, "-e", gate.endpoint, "sync", "web/", bench.dir / ("live-%d" % number),
                           "--consumer", "real.%d" % number, "--reload", "true", "--health", "true",
                           "--health-interval", "%ds" % HEALTH_INTERVAL_S], stderr=bench.dir / ("real-%d.txt" % number))
    bench.wait_rollout(head, "real.*", REAL_MACHINES)
    before, begin, log = [gate.reply_bytes for gate in gates], time.monotonic(), bench.dir / "publish.txt"
    publisher = bench.sandbox.run([*bench.argv, "publish", source, "web/", "--stages", "real.0,10%,100%",
                                   "--bake", "0s", "--expect", str(count), "--wait", "10m"], stdout=log, stderr=log)
    scripts.answer_until(lambda: os.waitid(os.P_PID, publisher.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT), 1800)
    seconds, (_, status, usage) = time.monotonic() - begin, os.wait4(publisher.pid, 0)
    check(status == 0 and "(100%%): %d machines" % count in log.read_text(), log.read_text())
    for number in range(REAL_MACHINES):
        wait_for("the end of a trial", lambda: "has ended" in (bench.dir / ("real-%d.txt" % number)).read_text())
    received = [(gate.reply_bytes - first) / 1000 for gate, first in zip(gates, before)]
    bench.show("%d machines: bytes to one machine in three stages" % count, max(received), "KB", 60, 28,
               "least of %d: %.1f KB; %.1f s; publisher: %.1f s of CPU, peak of %.0f MB" % (
                   REAL_MACHINES, min(received), seconds, sum(usage[:2]), usage.ru_maxrss * 1024 / 1e6))
