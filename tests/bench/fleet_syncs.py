"""The row of fleet.py in which each machine is a real `sync` process."""
import shutil
import statistics
import time
from pathlib import Path

from fleet_cluster import Fleet
from fleet_delivery import print_usage
from fleet_files import COUNT, PREFIX
from fleet_meters import Meter, Usage, count_connections, peak_mb, proportional_mb
from fleet_processes import Watchers
from fleet_run import Run
from table import harness
from kit.commands import CHANGEAGENT

ROUNDS, CHANGED = 3, "000.conf"


class SyncFleet(Fleet):
    """The reload of each machine copies the file that changes, which shows the version that it has run on."""

    def loaded(self, number: int) -> Path:
        return Path(self.sandbox.dir, "loaded-%d" % number)

    def sync_command(self, number: int, _: int) -> list[object]:
        name = "w%d" % number
        return [CHANGEAGENT, "sync", PREFIX, Path(self.sandbox.dir, name), "--consumer", name,
                "--reload", 'cp "$CHANGEAGENT_DIR/%s" %s' % (CHANGED, self.loaded(number)),
                "--credentials", self.credentials.watchers / (name + ".cred"), "-e", ",".join(self.endpoints)]

    def start_watchers(self) -> None:
        self.watchers = Watchers(self.sandbox, self.count, self.sync_command, per_process=1)

    def change_one_file(self, source: Path, line: str) -> Usage:
        text = (source / CHANGED).read_text() + line
        (source / CHANGED).write_text(text)
        time.sleep(2)  # a watcher reports at most once a second
        meter = Meter(self.pids())
        self.command("publish", source, PREFIX, "--wait-for", "w*", *self.wait_flags())
        usage = meter.read(self.pids())
        reloaded = sum(self.loaded(number).read_text() == text for number in range(self.count))
        harness.check(reloaded == self.count, "all have confirmed, but only %d have reloaded the new file" % reloaded)
        return usage


def syncs(run: Run) -> None:
    count = run.scaled(500)
    with run.fleet(count, SyncFleet) as fleet:
        source = shutil.copytree(run.files / "0", Path(fleet.sandbox.dir, "source"))
        print_usage("%d sync processes, cold start" % count, fleet.join(), count)
        times = []
        for number in range(ROUNDS):
            usage = fleet.change_one_file(source, "set $round %d;\n" % number)
            print_usage("%d sync processes, one file" % count, usage, count)
            times.append(usage.seconds)
        pids = fleet.pids()["watchers"]
        run.state("%d syncs, one file of %d: all have reloaded and confirmed" % (count, COUNT),
                  statistics.median(times), "s", "slowest of %d: %.2f s; all share one disk" % (ROUNDS, max(times)))
        run.state("peak memory of one sync", max(peak_mb([pid]) for pid in pids), "MB",
                  "with shared pages divided among them: %.1f MB" % (proportional_mb(pids) / count))
        run.state("connections of one sync", count_connections(fleet.endpoints) / count, "", "three members")
