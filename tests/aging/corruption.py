"""One wrong bit in a file of each kind. A node must repair it unless docs/troubleshooting.md calls for an operator."""
import glob
import itertools
import os
import pathlib
import re
from typing import Callable

import checks
from kit.disks import flip
from kit.harness import PATIENCE_S, Failed, check, log_of, probe_status, wait_for
from events import Backup, restore, take_backup
from model import Change
from world import Node
from year import Year

REPORTS = ("segment_damaged", "log_damaged", "directory_damaged", "state_lost")
REPAIRS = ("segment_mended", "snapshot_installed", "state_made_anew", "index_repaired", "keys_indexed")


def files(node: Node, pattern: str) -> list[str]:
    return sorted(glob.glob(os.path.join(node.data, "generation-*", pattern)) or
                  glob.glob(os.path.join(node.data, pattern)))


def indexes(node: Node) -> list[str]:
    return files(node, "log/*.db.index")


def open_segment(node: Node) -> str:
    """The last file may be an empty spare."""
    sealed = max(indexes(node), default="")
    return min(path for path in files(node, "log/*.db") if path > sealed)


def age_a_segment(year: Year, node: Node) -> None:
    """Leaves the node with a sealed segment that is older than the outcomes of its writes, and not due for a trim."""
    if indexes(node) and not year.plan.retention_days:
        return
    year.write_records()
    begun = log_of(node).count("event=segment_begun")
    for size, count in [(10, 70)] * 3 + [(10**6, 1)] * 70:  # the rig build needs only the small ones
        if log_of(node).count("event=segment_begun") == begun:
            year.write(*[[Change("", b"." * size)]] * count)
            year.world.ask(node, "head", consistency="linearizable")
    newest = re.findall(r"event=segment_begun file=(\S+)", log_of(node))[-1]
    wait_for("a sealed segment", lambda: os.path.basename(open_segment(node)) >= newest)
    year.live(2)
    checks.wait_trimmed(year)


def flip_used_bit(year: Year, file: str, directory: str) -> None:
    """Many bytes of an SQLite file and its WAL are unused, so this looks for one that `verify` needs."""
    contents = {name: pathlib.Path(name).read_bytes() for name in (file, file + "-wal") if os.path.exists(name)}
    places = ((path, int(year.random.random() * len(contents[path]))) for path in itertools.cycle(contents))
    used = ((path, offset) for path, offset in places if any(contents[path][offset:offset + 1]))
    for path, offset in itertools.islice(used, 300):
        flip(path, offset)
        if year.world.run("verify", directory, codes=(0, 100, 112, 113)).returncode == 113:
            return year.note("byte %d of %s" % (offset, os.path.relpath(path, year.world.sandbox.dir)))
        flip(path, offset)
    raise Failed("verify accepts any wrong bit in " + file)


def corrupt(year: Year, node: Node, choose: Callable[[], str]) -> str:
    """Leaves the node stopped. Returns what `verify` printed for the intact directory."""
    year.world.ask(node, "head", consistency="linearizable")
    year.world.stop(node)
    intact = year.world.run("verify", node.data).stdout
    flip_used_bit(year, choose(), node.data)
    return intact


def wait_event(year: Year, node: Node, events: tuple[str, ...]) -> None:
    """Also returns if the node exits, or if its scrubber completes a pass that leaves nothing to wait for."""
    def has_happened() -> bool:
        if year.world.supervisors[node].poll() is not None or year.world.has_logged(node, *events):
            return True
        storage = probe_status(node).get("processes", {}).get("storage", {})
        return storage.get("scrub_passes") and not year.world.has_logged(node, "state_doubted", *REPORTS)
    wait_for("%s to log one of %s" % (node.name, events), has_happened, every=0.5, seconds=10 * PATIENCE_S)


def expect_repair(year: Year, node: Node) -> None:
    """The node must have an intact directory afterwards."""
    world, losses = year.world, ("state_lost",) if len(year.world.nodes) == 1 else ()
    world.start(node)
    wait_event(year, node, REPAIRS + losses)
    check(not world.has_logged(node, *losses), "the only node gave up its state")
    world.wait_ready(node)
    checks.check_log(year, node)
    world.stop(node)
    world.run("verify", node.data)
    world.start(node)


def backup_if_alone(year: Year) -> Backup | None:
    return take_backup(year) if len(year.world.nodes) == 1 else None


def replace(year: Year, node: Node, backup: Backup | None, is_log_intact: bool, is_state_intact: bool = True) -> None:
    """Salvages the directory and lets the node find the corruption. Then starts it empty, or from the backup."""
    head, salvaged = year.model.head, year.world.run("salvage", node.data, codes=(0, 113))
    is_complete = is_log_intact or salvaged.returncode == 0
    checks.check_dump(year, "the output of salvage", salvaged.stdout,
                      set(range(checks.first_retained(year), head + 1) if is_complete else ()), has_ids=is_state_intact)
    year.world.start(node)
    wait_event(year, node, REPORTS)
    check(year.world.supervisors[node].poll() == 113 or year.world.has_logged(node, *REPORTS),
          "%s does not report the corruption" % node.name)
    if backup:
        restore(year, backup)
    else:
        year.world.wipe(node)
        year.world.start(node)


def choose_index(year: Year, node: Node) -> str:
    return indexes(node)[-1] if year.plan.retention_days else year.random.choice(indexes(node))


def corrupt_index(year: Year) -> None:
    node = year.any_node()
    age_a_segment(year, node)
    corrupt(year, node, lambda: choose_index(year, node))
    expect_repair(year, node)


def corrupt_sealed_segment(year: Year) -> None:
    node = year.any_node()
    age_a_segment(year, node)
    backup = backup_if_alone(year)
    corrupt(year, node, lambda: choose_index(year, node).removesuffix(".index"))
    if backup:
        replace(year, node, backup, is_log_intact=False)
    else:
        expect_repair(year, node)


def corrupt_state(year: Year) -> None:
    node, backup = year.any_node(), backup_if_alone(year) if year.may_be_trimmed() else None
    intact = corrupt(year, node, lambda: files(node, "state.db")[-1])
    if backup and "log entries 1 to" not in intact:  # trimmed
        replace(year, node, backup, is_log_intact=True, is_state_intact=False)
    else:
        expect_repair(year, node)


def corrupt_newest_segment(year: Year) -> None:
    node, backup = year.any_node(), backup_if_alone(year)
    corrupt(year, node, lambda: open_segment(node))
    replace(year, node, backup, is_log_intact=False)


def corrupt_ballot(year: Year) -> None:
    node, backup = year.any_node(), backup_if_alone(year)
    corrupt(year, node, lambda: files(node, "ballot.db")[-1])
    replace(year, node, backup, is_log_intact=True)


def corrupt_backup(year: Year) -> None:
    world, backup, (node,) = year.world, take_backup(year), year.world.make_nodes(1)
    path = year.random.choice(sorted(path for path in pathlib.Path(backup.path).rglob("*") if path.is_file()))
    flip(path, year.random.randrange(path.stat().st_size))
    world.run("verify", backup.path, codes=(113,))
    world.start(node, "--restore", backup.path)
    code = world.supervisors.pop(node).wait(PATIENCE_S)
    check(code == 113, "the restore of a backup with a corrupt %s exited with %d" % (path.name, code))


def corrupt_synced_file(year: Year) -> None:
    checks.check_sync(year)
    year.world.target.stop()
    flip(os.path.join(year.world.target.path, "license"), 7)
    year.world.start_sync()


EVENTS = (corrupt_index, corrupt_sealed_segment, corrupt_state, corrupt_newest_segment, corrupt_ballot, corrupt_backup,
          corrupt_synced_file)
