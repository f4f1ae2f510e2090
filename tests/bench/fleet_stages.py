"""The row of fleet.py for `publish --stages`."""
import statistics
import time

from fleet_consumers import ROUNDS, Bench, seconds_of, stop

STAGES, HEALTH_INTERVAL_S = ["1", "10%", "100%"], 1


def stages(bench: Bench) -> None:
    count, source = bench.scaled(200, least=20), bench.dir / "source"
    source.mkdir()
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
    pairs = [(publish("staged %d" % number, "--stages", ",".join(STAGES), "--bake", "0s") - intervals_s,
              publish("plain %d" % number, "--wait-for", "edge.*")) for number in range(ROUNDS)]
    for process in processes:
        stop(process)
    staged, plain = map(statistics.median, zip(*pairs))
    bench.show("%d machines: three stages without a bake" % count, staged / plain, "x", 8, 4,
               "%.2f s and %d s of health intervals; publish --wait-for: %.2f s" % (staged, intervals_s, plain))
