"""The rows of fleet.py for `publish --large`."""
import random
import shutil
import statistics
from pathlib import Path

from fleet_consumers import Bench, seconds_of, stop
from fleet_meters import bytes_sent, count_bytes_from, peak_mb
from table import harness
from kit.commands import CHANGEAGENT, execute
from kit.files import write_files
from kit.sync import read_tree

FILE_BYTES = 100_000_000
ROUNDS = 3


def lines(size: int) -> bytes:
    return random.Random(0).randbytes(size // 2).hex("\n", 40).encode()[:size]


def publish_peak_mb(bench: Bench, source: Path) -> float:
    """GNU time starts the command, because a child of this process would inherit its peak."""
    done = execute("/usr/bin/time", "-f", "%M", CHANGEAGENT, "-e", bench.endpoints[0], "publish", source, "file/",
                   "--large", code=0, timeout=1200)
    return int(done.stderr.split()[-1]) * 1024 / 1e6


def large_file(bench: Bench) -> None:
    """Only the machine uses the last node, so the bytes that this node sends to clients are the machine's."""
    data, live = lines(bench.scaled(FILE_BYTES, 2 << 20)), bench.dir / "live"
    source, node = write_files(bench.dir / "source", {"db": data}), bench.endpoints[-1]
    count_bytes_from([int(node.rsplit(":", 1)[1])])
    bench.argv = [CHANGEAGENT, "-e", bench.endpoints[0]]
    publish_mb = publish_peak_mb(bench, source)
    before = bytes_sent()
    sync = bench.sandbox.run([CHANGEAGENT, "-e", node, "sync", "file/", live], stderr=str(bench.dir / "sync.txt"))

    def wait_size() -> None:
        harness.wait_for("the file", lambda: (live / "db").exists() and (live / "db").stat().st_size == len(data),
                         seconds=1200)
    wait_size()
    whole, sent = bytes_sent() - before, []
    for fraction in range(1, ROUNDS + 1):
        at, before = len(data) * fraction // (ROUNDS + 1), bytes_sent()
        data = data[:at] + b"an inserted line\n" + data[at:]
        publish_mb = max(publish_mb, publish_peak_mb(bench, write_files(source, {"db": data})))
        wait_size()
        sent.append(bytes_sent() - before)
        harness.check((live / "db").read_bytes() == data, "the machine has another file")
    size = "%d MB" % (len(data) // 10**6)
    bench.show("bytes to a machine for a line in %s, most of %d" % (size, ROUNDS), max(sent) / 1e6, "MB", 2, 0.5,
               "the whole file: %.1f MB" % (whole / 1e6))
    bench.show("memory of publish for a file of " + size, publish_mb, "MB", 64, 32, "")
    bench.show("memory of sync for a file of " + size, peak_mb([sync.pid]), "MB", 64, 32, "")
    stop(sync)


def seconds_for_files(bench: Bench, count: int) -> float:
    source = write_files(bench.dir / str(count), {"%03d/%02d" % divmod(n, 100): "%999d\n" % n for n in range(count)})
    times = []
    for turn in range(ROUNDS):
        name = "files-%d-%d" % (count, turn)
        sync = bench.start_sync(name, name + "/", bench.dir / name)
        times.append(seconds_of(bench.command, "publish", source, name + "/", "--large", "--stat", "--wait-for", name,
                                "--expect", 1, "--wait", "20m"))
        stop(sync)
    return float(statistics.median(times))


def large_tree(bench: Bench) -> None:
    count = bench.scaled(2000)
    few, many = seconds_for_files(bench, count), seconds_for_files(bench, 10 * count)
    bench.show("time for %d files against %d" % (10 * count, count), many / few, "x", 12, 10,
               "%.2f s against %.2f s" % (many, few))


def zoneinfo(bench: Bench) -> None:
    source, live, reloads = bench.dir / "source", bench.dir / "live", bench.dir / "reloads"
    shutil.copytree("/usr/share/zoneinfo", source, ignore=shutil.ignore_patterns("localtime"))
    first = {**read_tree(source), "geo.db": lines(bench.scaled(FILE_BYTES, 2 << 20))}
    second = {name: b"new\n" + data for name, data in first.items()}
    sync = bench.start_sync("edge", "zones/", live, "--reload", "echo >> %s" % reloads)
    bench.wait_rollout(bench.write("zones/", 1), "edge")
    reloads.write_text("")
    flags = ["--large", "--stat", "--wait-for", "edge", "--expect", 1, "--wait", "20m"]
    times, points = [], []
    for files in (first, second, first):
        words = (["publish", write_files(source, files), "zones/", "--delete"] if len(points) < 2
                 else ["rollback", "zones/", "--to", points[0], "--yes"])
        times.append(seconds_of(bench.command, *words, *flags))
        points.append(harness.ask_until(bench.endpoints[0], "head", "head_is", consistency="linearizable")["id"])
        harness.check(read_tree(live.resolve()) == files, "the machine has other files")
    stop(sync)
    bench.show("switches for each change of zoneinfo and a large file", len(reloads.read_text()) / 3, "", 1, 1,
               "%d files; published in %.1f s, changed in %.1f s, rolled back in %.1f s" % (len(first), *times))
