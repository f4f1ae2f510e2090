"""A year without faults and with a constant amount of live data, in which a node must not grow."""
import glob
import os
import re

import checks
from kit.files import read_bytes, text_of
from kit.harness import check, wait_for
from model import Change
from world import Node
from year import Plan, Year

PLAN = Plan(nodes=1, retention_days=10, forgets_tags=True, renamed_files=100)
MONTH_THREE, MONTH_TWELVE = slice(9, 13), slice(48, 52)  # weeks
GROWTH_MAX = 1.2


def memory_bytes(node: Node) -> dict[str, int]:
    """Leaves out the pages of programs and libraries, which would hide growth."""
    texts = {name: text_of("/proc/%d/status" % process["pid"]) for name, process in node.processes().items()}
    return {name: int(re.search(r"RssAnon:\s*(\d+)", text)[1]) << 10 for name, text in texts.items()}


def state_bytes(node: Node) -> int:
    """Returns the size that state.db has after a checkpoint, which the last commit in its WAL records."""
    path = os.path.join(node.data, "state.db")
    wal, size = read_bytes(path + "-wal"), os.path.getsize(path)
    page_bytes = int.from_bytes(wal[8:12], "big")
    for frame in range(32, len(wal), 24 + page_bytes):
        if wal[frame + 8:frame + 16] == wal[16:24]:  # the salt of the current WAL
            size = int.from_bytes(wal[frame + 4:frame + 8], "big") * page_bytes or size
    return size


def wait_idle(node: Node) -> None:
    """Storage removes forgotten rows only with spare processor time, of which a real week has enough."""
    def is_idle() -> bool:
        return not any(") R " in text_of(path) for path in glob.glob(threads))
    threads = "/proc/%d/task/*/stat" % node.processes()["storage"]["pid"]
    wait_for("storage to finish its background work", lambda: all(is_idle() for _ in range(3)), every=0.1, seconds=600)


def live_one_week(year: Year) -> None:
    """Replaces 2000 keys with others, each with two new tags."""
    year.world.pass_days(7)
    old = [year.model.deletion(row["key"]) for row in year.model.state(year.model.head, "job/")]
    names = [year.text(24).decode() for _ in range(2000)]
    changes = old + [Change("job/" + name, year.text(40), ("job/" + name, "user/" + name)) for name in names]
    year.write(*(changes[first:first + 20] for first in range(0, len(changes), 20)))
    year.write([Change("ttl/1/" + name, b"up", (), 1) for name in names[:100]], [Change("", year.text(10**6))])
    for chore in (year.publish, year.roll_back, year.hold_lock, year.move_consumer):
        chore()
    checks.wait_trimmed(year)
    checks.wait_expired(year)


def play(year: Year) -> None:
    node, sizes = year.world.nodes[0], {}
    for _ in range(52):
        live_one_week(year)
        wait_idle(node)
        memory = memory_bytes(node)
        for name, size in {"state.db": state_bytes(node), "memory": sum(memory.values()), **memory}.items():
            sizes.setdefault(name, []).append(size)
    checks.check_everything(year)
    check(not year.world.has_logged(node, "child_died"), "a process was restarted, which hides its growth")
    ratios = {name: max(weeks[MONTH_TWELVE]) / max(weeks[MONTH_THREE]) for name, weeks in sizes.items()}
    for name, weeks in sizes.items():
        year.note("%s has %.2f times the size of month three; KiB every four weeks: %s" % (
            name, ratios[name], " ".join(str(size >> 10) for size in weeks[3::4])))
    for name in "state.db", "memory":
        check(ratios[name] <= GROWTH_MAX, "%s has grown to more than %g times its size" % (name, GROWTH_MAX))
