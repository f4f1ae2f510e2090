"""The row of fleet.py for `publish --stages`."""
import os
import statistics
import time

from fleet_consumers import ROUNDS, Bench, seconds_of, stop
from kit.nodes import feature_level, wait_level
from kit.releases import LEVEL

STAGES, HEALTH_INTERVAL_S = ["1", "10%", "100%"], 1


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
