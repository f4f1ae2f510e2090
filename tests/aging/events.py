"""What an operator meets, other than corruption, and what the manual says to do about it."""
import pathlib
import re
import shutil
from typing import NamedTuple

import checks
from kit.erased_bytes import files_with
from kit.harness import check, log_of, wait_for
from model import Change, Model, change_of, check_equal
from world import DAY, Node
from year import Year


class Backup(NamedTuple):
    path: str
    model: Model  # the backup may have a few more expiries


def crash(year: Year) -> None:
    year.write_records()
    for node in year.world.nodes:
        year.world.stop(node, crash=True)
    for node in year.world.nodes:
        year.world.start(node)


def failed_call(year: Year) -> None:
    """One write or sync fails, while clients write and read."""
    world, node, armed = year.world, year.any_node(), pathlib.Path(year.world.path("armed"))
    call, most, how = year.random.choice((("sync", 40, "EIO"), ("sync", 40, "EIO"), ("write", 400, "EIO"),
                                          ("write", 400, "ENOSPC"), ("write", 400, "SHORT")))
    fault = "%s:%d:%s" % (call, year.random.randint(1, most), how)
    year.note("%s at %s" % (fault, node.name))
    world.stop(node)
    world.start(node, FAULT_CALL=fault, FAULT_ARMED=str(armed))
    world.wait_healthy()
    armed.touch()
    wait_for("the call to fail", lambda: year.write_records() or not armed.exists())
    year.write_records()
    world.wait_healthy()
    world.stop(node, crash=True)
    world.start(node)


def low_disk(year: Year) -> None:
    """Puts are rejected, but reads work, and deletions and expiry can free space."""
    world, low = year.world, pathlib.Path(year.world.path("low"))
    year.write([Change("unwanted", year.text(70000))])
    year.write_expiring_keys()
    low.touch()
    for node in world.nodes:
        wait_for("a low disk", lambda: not world.ask(node, "status").get("ready"), every=0.1)
    reply = world.put(year.any_node(), {"changes": [{"data": b"no room"}]}, accept=("E_NOSPACE",))[0]
    check(reply["verb"] == "failed", "a put was accepted on a low disk")
    world.run("delete", "unwanted")
    year.expect([Change("unwanted", None)])
    world.pass_days(7)
    checks.wait_expired(year)
    checks.wait_trimmed(year)
    checks.check_keys(year, year.any_node())
    low.unlink()
    year.past_floor = year.model.head


def outage(year: Year) -> None:
    """A node and the machine with `sync` are off for weeks."""
    world, node, weeks = year.world, year.any_node(), year.random.randint(2, 9)
    checks.check_sync(year)
    world.target.stop()
    if len(world.nodes) > 1:
        world.stop(node, crash=True)
    year.live(weeks)
    checks.wait_trimmed(year)
    if len(world.nodes) == 1:
        world.stop(node)
        world.pass_days(14)
    world.start(node)
    world.start_sync()
    world.pass_days(0)


def lost_node(year: Year) -> None:
    if len(year.world.nodes) == 1:
        return restore(year, take_backup(year))
    node = year.any_node()
    year.world.wipe(node)
    year.live(year.random.randint(1, 3))
    year.world.start(node)


def take_backup(year: Year, node: Node | None = None) -> Backup:
    world, node, path = year.world, node or year.any_node(), year.world.path("backup")
    shutil.rmtree(path, ignore_errors=True)
    world.ask(node, "head", consistency="linearizable")
    world.run("node", "backup", path, "-e", node.api)
    world.run("verify", path)
    return Backup(path, year.model.copy())


def restore(year: Year, backup: Backup) -> None:
    world, first = year.world, year.random.choice(year.world.nodes)
    for node in world.nodes:
        world.wipe(node)
    world.start_restored(first, backup.path)
    year.model = backup.model
    year.versions.append(year.model.releases[max(year.model.releases)])
    world.run("authority", "resend", world.authority.dir, "-e", first.keyed.api)
    for node in world.nodes:
        if node is not first:
            world.start(node)


def restore_old_backup(year: Year) -> None:
    backup = take_backup(year)
    year.live(year.random.randint(1, 2))
    restore(year, backup)


def archive_some_weeks(year: Year) -> tuple[Backup, str, int]:
    """Returns a backup, the archive that continues it, and the end of a put in that archive."""
    backup, archive = take_backup(year), year.world.path("archive")
    shutil.rmtree(archive, ignore_errors=True)
    for _ in range(6):  # more than `load` sends in one request
        year.publish(bundle_bytes=100000)
    for _ in range(2):
        year.live()
        year.world.run("archive", archive, "--since", backup.model.head, "--hold", "archive", "--for", "1s")
    year.world.run("verify", archive)
    year.loaded_day = year.world.day
    return backup, archive, year.random.choice(list(year.model.releases)[-3:])


def load_elsewhere(year: Year, backup: Backup | None, path: str, until: int) -> Node:
    """Loads a dump or an archive into a node that no client knows, which is empty or starts from the backup.
    The model of the backup follows."""
    world, (node,) = year.world, year.world.make_nodes(1)
    if backup:
        world.start_restored(node, backup.path)
    else:
        world.start(node)
        world.wait_ready(node)
    world.run("load", path, "--until", until, "-e", node.api)
    model, since = backup.model if backup else Model(), checks.first_retained(year) - 1
    model.replay(year.model, until)
    check_equal("the loaded log", year.read(node, "list", since=since), model.rows[since:])
    check_equal("the loaded state", year.read(node, "scan"), model.state(until))
    return node


def restore_to_a_point(year: Year) -> None:
    """With the steps of docs/backup.md, `sync` must go straight to that point."""
    backup, archive, until = archive_some_weeks(year)
    node = load_elsewhere(year, backup, archive, until)
    path = take_backup(year, node).path
    year.world.wipe(node)
    restore(year, Backup(path, backup.model))


def load_while_watched(year: Year) -> None:
    """`sync` may go through the loaded versions, but each must be whole."""
    (backup, archive, until), lost = archive_some_weeks(year), year.model
    restore(year, backup)
    year.world.wait_healthy()
    checks.check_sync(year)
    year.world.run("load", archive, "--until", until)
    year.versions += [files for end, files in lost.releases.items() if year.model.head < end <= until]
    year.model.replay(lost, until)


def dump_and_load(year: Year) -> None:
    """The dump of a trimmed log can only continue a backup."""
    backup, path = take_backup(year) if year.may_be_trimmed() else None, year.world.path("dump")
    year.live()
    with open(path, "wb") as file:
        year.world.run("dump", "--format", year.random.choice(("ndjson", "binary")), "--linearizable",
                       "--since", backup.model.head if backup else 0, out=file)
    year.world.run("verify", path)
    year.world.wipe(load_elsewhere(year, backup, path, year.model.head))


def verify_and_salvage(year: Year) -> None:
    """From an intact directory, `salvage` must return the retained log and every current value."""
    world, model, node = year.world, year.model, year.any_node()
    world.ask(node, "head", consistency="linearizable")
    head = model.head
    world.stop(node)
    world.run("verify", node.data)
    salvaged = world.run("salvage", node.data, codes=(0, 113) if year.may_be_trimmed() else (0,)).stdout
    world.start(node)
    year.expect()
    needed = {*range(checks.first_retained(year), head + 1), *(row["id"] for row in model.live.values())}
    checks.check_dump(year, "the output of salvage", salvaged, needed)


def replaced_values(year: Year) -> list[bytes]:
    """Returns the beginnings of the newest random values that are not current, and of a sample of older ones."""
    current = {row.get("data", b"")[:16] for row in year.model.live.values()}
    starts = (row.get("data", b"")[:16] for row in year.model.rows if row.get("key") != "lock")
    old = [start for start in starts if re.fullmatch(b"[0-9a-f]{16}", start) and start not in current]
    return old[-20:] + year.random.choices(old, k=40)


def erase_history(year: Year) -> None:
    """One node is killed after the order. If there are others, it returns only when they have finished."""
    world, model, victim = year.world, year.model, year.any_node()
    # The model could not see an expiry that is erased immediately, so these keys lose their TTLs.
    expiring = [key for key, row in model.live.items() if 0 < change_of(row).ttl_s <= 20 * DAY]
    year.write([Change("erasure", year.text(3000))] + [Change(key, year.text(20)) for key in expiring])
    year.write([model.deletion(key) for key in expiring] + [Change("", year.text(20))])
    checks.check_sync(year)
    old, log_sizes = replaced_values(year), {node: len(log_of(node)) for node in world.nodes}
    check(files_with(victim.data, old), "the search finds no old value before the erasure")
    last_id, flags = model.head, ["--to-boundary"] * (model.head % 2)
    if flags:
        world.run("cluster", "erase-history", "--set-boundary", "--force")
        year.write([Change("erasure", year.text(3000))])
    said = world.run("cluster", "erase-history", "--yes", "--force", "--wait", "1s", *flags, codes=(0, 1)).stderr
    check("has begun" in said, "the erasure has not begun: " + said)
    model.erased_id = last_id
    world.stop(victim, crash=True)
    for node in world.running() + [victim]:
        if node is victim:
            world.start(node)
        wait_for(node.name + " to finish the erasure",
                 lambda: "event=history_erased" in log_of(node)[log_sizes[node]:], every=0.2)
        files = files_with(node.data, old)
        check(not files, "erased values are left in %s" % files)
    world.wait_healthy()
    files = files_with(take_backup(year).path, old)
    check(not files, "a new backup has erased values in %s" % files)


EVENTS = (crash, failed_call, low_disk, outage, lost_node, restore_old_backup, restore_to_a_point, load_while_watched,
          dump_and_load, verify_and_salvage)
