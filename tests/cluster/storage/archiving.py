"""An archive: level with the log, whole after every kill, and restored to any change."""
import glob
import json
import os
import signal
import subprocess

from kit.backups import backup, restore_in_place, restored
from kit.commands import CHANGEAGENT as COMMAND, CORRUPT, USAGE, run_offline as run
from kit.disks import flip
from kit.files import directory_in, read_bytes as read, write_file as write
from kit.harness import ask_until, check, long_only, put_map, put_until_done, status, wait_for, wait_leader
from kit.nodes import one_node
from kit.retention import configure, put_large, wait_first_id

NO_MORE = 7  # exit code: the changes asked for are no longer kept


def files_of(directory):
    return sorted(glob.glob(os.path.join(directory, "*.dump")))


def holds(api):
    holders = json.loads(run("holder", "list", "-e", api, "-o", "json")[1])["holders"]
    return {holder["name"]: holder for holder in holders}


def load(api, directory, *bounds):
    code, _, text = run("load", "-e", api, directory, *bounds)
    return code, text


def test_an_archive_is_level_with_the_log_and_restored_to_any_change(sandbox):
    api = one_node(sandbox).places()["api"]
    directory = os.path.join(sandbox.dir, "archive")
    code, _, text = run("archive", directory, "-e", api, "--hold", "archive")
    check(code == 0 and not files_of(directory), "of an empty log: code %d, %s" % (code, text))
    check(holds(api)["archive"]["from"] == 1, "nothing is held for it: %r" % holds(api))
    for step in range(4):
        for number in range(10):
            put_until_done(api, "change %d of step %d" % (number, step))
        code, _, text = run("archive", directory, "-e", api, "--hold", "archive")
        check(code == 0 and "10 changes archived, up to id %d" % (10 * step + 10) in text, "step %d: %s" % (step, text))
        check(read(files_of(directory)[0]) == run("dump", "-e", api, "--format", "binary")[1], "it is not the dump of the log")
    check(holds(api)["archive"]["from"] == 41, "%r" % holds(api))
    code, told, _ = run("verify", directory)
    check(code == 0 and b"sound: 40 changes, ids 1 to 40" in told, "verify: code %d, %s" % (code, told))

    lines = run("dump", "-e", api)[1].splitlines(True)
    there = one_node(sandbox).places()["api"]
    for until in 1, 17, 39:
        code, text = load(there, directory, "--until", str(until))
        check(code == 0, "to %d: code %d, %s" % (until, code, text))
        check(run("dump", "-e", there)[1] == b"".join(lines[:until]), "to %d: not the first %d changes" % (until, until))
    for bounds, word in (("--until", "20"), "more changes"), (("--until", "0"), "at least 1"), (("--until", "41"), "E_AHEAD"), (("--until-time", "never"), "not a time"):
        code, text = load(there, directory, *bounds)
        check(code in (1, 2) and word in text, "%s: code %d, %s" % (bounds, code, text))
    path = files_of(directory)[0]
    whole = read(path)
    write(path, whole[:-24])  # the cluster and whoever archived it died at once
    code, text = load(there, directory)
    check(code == 1 and "E_CORRUPT" in text and "--until 40" in text, "without its end: code %d, %s" % (code, text))
    code, text = load(there, directory, "--until", "40")
    check(code == 0, "what is whole of it: code %d, %s" % (code, text))
    write(path, whole)
    code, text = load(there, directory)
    check(code == 0 and run("dump", "-e", there)[1] == b"".join(lines), "to its end: code %d, %s" % (code, text))
    other = one_node(sandbox).places()["api"]
    moment = json.loads(lines[24])["ts"]
    code, text = load(other, directory, "--until-time", str(moment))
    check(code == 0 and run("dump", "-e", other)[1] == b"".join(lines[:24]), "to a moment: code %d, %s" % (code, text))
    code, text = load(other, sandbox.dir)
    check(code == USAGE and "no archive files" in text, "no archive: code %d, %s" % (code, text))


def test_an_archive_is_whole_after_every_kill_and_never_of_two_logs(sandbox):
    api = one_node(sandbox).places()["api"]
    directory = os.path.join(sandbox.dir, "archive")

    def last_archived():
        code, told, _ = run("verify", directory)
        return int(told.rsplit(b" to ", 1)[1].split(b",")[0]) if code == 0 else 0
    for life in range(3):
        process = sandbox.run([COMMAND, "archive", directory, "-e", api, "--follow"], stderr=subprocess.DEVNULL)
        answer = [put_until_done(api, "life %d, %d" % (life, number)) for number in range(15)][-1]
        wait_for("change %d in the archive" % answer["id"], lambda: last_archived() == answer["id"], every=0.05)
        code, _, text = run("archive", directory, "-e", api)
        check(code == USAGE and "another archive" in text, "two at once: code %d, %s" % (code, text))
        process.kill()
        process.wait()
    path = files_of(directory)[0]
    whole = read(path)
    for size in 0, 10, 20, 25, 500, len(whole) - 24, len(whole) - 1:  # as a kill may leave it, or a power cut
        write(path, whole[:size] + (b"" if size < 20 else bytes(size % 2 * 5000)))
        code, _, text = run("archive", directory, "-e", api)
        check(code == 0 and read(path) == whole, "cut to %d: code %d, %s" % (size, code, text))
    stranger = one_node(sandbox).places()["api"]
    for count in 1, 44, 1:  # shorter, equally long, and longer
        put_map(stranger, {"changes": [{"data": "another log"}] * count})
        code, _, text = run("archive", directory, "-e", stranger, "--timeout", "3000")
        check(code != 0 and read(path) == whole, "of another log: code %d, %s" % (code, text))
    flip(path, len(whole) // 2)
    damaged = read(path)
    code, _, text = run("archive", directory, "-e", api)
    check(code == USAGE and "E_CORRUPT" in text and read(path) == damaged, "damaged: code %d, %s" % (code, text))
    code, told, _ = run("verify", directory)
    check(code == CORRUPT and b"BAD" in told, "verify of a damaged one: code %d, %s" % (code, told))
    for words, wanted in (("archive",), "DIR is missing"), (("archive", "a", "b"), "unexpected"), (("archive", directory, "--for", "1h"), "--hold"), (
            ("archive", directory, "--hold", "x", "--for", "soon"), "--for"), (("archive", "/no/such/place/at/all"), "No such file"):
        code, _, text = run(*words, "-e", api)
        check(code == USAGE and wanted in text, "%s: code %d, %s" % (" ".join(words), code, text))


def test_every_file_of_an_archive_is_verified_loaded_and_continued(sandbox):
    api, there = (one_node(sandbox).places()["api"] for _ in range(2))
    directory = directory_in(sandbox, "archive")

    def path_of(first):
        return os.path.join(directory, "%020d.dump" % first)

    def write_three():
        return [put_until_done(api, "change") for _ in range(3)]
    for first in 1, 4, 7:
        write_three()
        write(path_of(first), run("dump", "-e", api, "--format", "binary", "--since", str(first - 1))[1])
    lines = run("dump", "-e", api)[1].splitlines(True)
    edited = [line.replace(b'"change"', b'"Change"') for line in lines]
    for what, first, content in (("missing", 4, None), ("without its end", 4, read(path_of(4))[:-24]),
                                 ("without its last change", 4, b"".join(lines[3:5])),
                                 ("overlapping", 4, b"".join(lines[2:6])),
                                 ("edited at the start of the log", 1, b"".join(edited[:1] + lines[1:3])),
                                 ("edited at the start of a file", 4, b"".join(edited[3:4] + lines[4:6])),
                                 ("edited at the end of the log", 7, b"".join(lines[6:8] + edited[8:]))):
        intact = read(path_of(first))
        os.remove(path_of(first))
        if content is not None:
            write(path_of(first), content)
        check(run("verify", directory)[0] == CORRUPT, "%s: verify accepts it" % what)
        code, text = load(there, directory)
        check(code == 1, "%s: load: code %d, %s" % (what, code, text))
        write(path_of(first), intact)
    for until in 1, 2, 3, 3, 4, 6, 7, 9:  # a load may be repeated
        code, text = load(there, directory, "--until", str(until))
        check(code == 0 and run("dump", "-e", there)[1] == b"".join(lines[:until]), "to %d: %s" % (until, text))

    write_three()
    os.rename(path_of(7), path_of(8))
    code, _, text = run("archive", directory, "-e", api)
    check(code == USAGE and "not the one in its name" in text, "another name: code %d, %s" % (code, text))
    os.rename(path_of(8), path_of(7))
    write(path_of(10), b"")  # a kill between the file and its first change
    check(run("archive", directory, "-e", api)[0] == 0, "an empty last file is refused")
    check(b"sound: 12 changes, ids 1 to 12" in run("verify", directory)[1], "it has not continued at change 10")

    late = directory_in(sandbox, "late")
    write(os.path.join(late, os.path.basename(path_of(10))), b"")
    check(run("archive", late, "-e", api)[0] == 0, "an empty only file is refused")
    check(b"sound: 3 changes, ids 10 to 12" in run("verify", late)[1], "it has not begun at the id in the name")
    check(run("archive", late, "-e", api, "--since", "10")[0] == USAGE, "another --since is accepted")

    put_until_done(there, "another change 10")
    for path in directory, path_of(7):
        code, text = load(there, path, "--until", "10")
        check(code == 1 and "different changes" in text, "into another log: code %d, %s" % (code, text))


def test_a_running_archiver_stops_if_a_restore_has_replaced_its_last_change(sandbox):
    node, directory, copy = one_node(sandbox), os.path.join(sandbox.dir, "archive"), os.path.join(sandbox.dir, "backup")
    api = node.places()["api"]
    put_until_done(api, "kept")
    check(backup(node, copy)[0] == 0, "no backup")
    put_until_done(api, "discarded")
    archiver = sandbox.run([COMMAND, "archive", directory, "-e", api, "--follow"], stderr=subprocess.DEVNULL)
    wait_for("the archive", lambda: b"sound: 2 changes" in run("verify", directory)[1], every=0.05)
    archiver.send_signal(signal.SIGSTOP)  # it must not see the log while that is shorter than the archive
    restore_in_place(sandbox, node, copy)
    put_map(api, {"changes": [{"data": "of the new history"}] * 2})
    archiver.send_signal(signal.SIGCONT)
    wait_for("its end", lambda: archiver.poll() is not None or b"edited" in run("verify", directory)[1], every=0.05)
    check(archiver.poll() == 1 and b"sound: 2 changes" in run("verify", directory)[1], "it has mixed two histories")


def test_an_archive_that_waits_holds_on_and_says_when_the_disk_is_full(sandbox):
    api = one_node(sandbox).places()["api"]
    directory = os.path.join(sandbox.dir, "archive")
    # Nothing is written: the hold is set again all the same, also if the wait for news takes longer than an ask may.
    sandbox.run([COMMAND, "archive", directory, "-e", api, "--follow", "--hold", "waits", "--for", "3s", "--timeout", "700"])
    ends = []
    wait_for("the hold to be set three times", lambda: (
        ends.append(holds(api).get("waits", {}).get("until")), len(set(ends) - {None}) >= 3)[-1], every=0.05)
    small = os.path.join(sandbox.dir, "small")
    sandbox.mount_tmpfs(small, "1m")
    put_large(api, 1)
    code, _, text = run("archive", os.path.join(small, "archive"), "-e", api)
    check(code == 8 and "No space left" in text and "archived" not in text, "a full disk: code %d, %s" % (code, text))
    subprocess.run(["mount", "-o", "remount,size=20m", small], check=True)
    code, _, text = run("archive", os.path.join(small, "archive"), "-e", api)
    check(code == 0 and run("verify", os.path.join(small, "archive"))[0] == 0, "with room again: code %d, %s" % (code, text))


@long_only
def test_files_of_an_archive_follow_each_other_and_go_on_behind_a_backup(sandbox):
    cluster = sandbox.cluster(1)
    node = cluster.nodes[0]
    wait_leader(cluster.nodes)
    api, directory = node.places()["api"], os.path.join(sandbox.dir, "archive")
    put_large(api, 20)
    check(run("archive", directory, "-e", api)[0] == 0, "the first 80 changes")
    copy = os.path.join(sandbox.dir, "backup")
    code, words = backup(node, copy)
    check(code == 0, words)
    put_large(api, 20)
    put_until_done(api, "the last one")
    code, _, text = run("archive", directory, "-e", api)
    files = files_of(directory)
    check(code == 0 and "up to id 161" in text and len(files) == 3, "code %d, %s, %r" % (code, text, files))
    check(all(os.path.getsize(path) < 80 << 20 for path in files), "a file is too large")
    code, told, _ = run("verify", directory)
    check(code == 0 and told.count(b"ok ") == 3 and b"161 changes, ids 1 to 161" in told, "verify: code %d, %s" % (code, told))
    # Full, and torn: killed before its end was written, or the next file begun.
    newest, full = read(files[2]), read(files[1])
    for size in len(full) - 1, len(full) - 24, len(full) - 30:
        os.remove(files[2])
        write(files[1], full[:size])
        code, _, text = run("archive", directory, "-e", api)
        check(code == 0, "full and cut to %d: code %d, %s" % (size, code, text))
        code, told, _ = run("verify", directory)
        check(code == 0 and b"161 changes, ids 1 to 161" in told, "full and cut to %d: %s" % (size, told))
    files = files_of(directory)
    newest = read(files[2])
    for size in 0, 10, 20, 30:  # a kill between the file and its first change
        write(files[2], newest[:size])
        code, _, text = run("archive", directory, "-e", api)
        check(code == 0 and read(files[2]) == newest, "cut to %d: code %d, %s" % (size, code, text))
    # A log that is cut cannot be archived from its begin any more; a backup and the archive go together.
    configure(api, {"retention.max_bytes": 64 << 20})
    wait_first_id([node], lambda first: first > 1, "a cut")
    late = os.path.join(sandbox.dir, "too-late")
    code, _, text = run("archive", late, "-e", api)
    check(code == NO_MORE and "E_TRUNCATED" in text, "too late: code %d, %s" % (code, text))
    since = str(status(node)["first_id"] - 1)
    for _ in range(2):  # a service says --since each time
        code, _, text = run("archive", late, "-e", api, "--since", since, "--hold", "late")
        check(code == 0 and "up to id 161" in text, "from %s on: code %d, %s" % (since, code, text))
    write(files_of(late)[0], b"")
    code, _, text = run("archive", late, "-e", api)
    check(code == 0 and run("verify", late)[0] == 0 and "up to id 161" in text, "its name says where: code %d, %s" % (code, text))
    os.rename(files_of(late)[0], os.path.join(late, "%020d.dump" % 3))
    code, _, text = run("archive", late, "-e", api)
    check(code == USAGE and "not the one in its name" in text, "another name: code %d, %s" % (code, text))
    chain = status(node)["chain"]
    again = restored(sandbox, cluster, copy)
    there = again.places()["api"]
    check(status(again)["last_id"] == 80, "the backup ends elsewhere: %r" % status(again))
    code, text = load(there, directory, "--until", "160")
    check(code == 0 and status(again)["last_id"] == 160, "behind a backup: code %d, %s" % (code, text))
    code, text = load(there, directory)
    check(code == 0 and status(again)["chain"] == chain, "to the end: code %d, %s" % (code, text))
    row = ask_until(there, "get", "get_is", id=161)["change"]
    check(bytes(row["data"]) == b"the last one", "%r" % row)
    os.rename(files[1], os.path.join(sandbox.dir, "away"))
    code, told, _ = run("verify", directory)
    check(code == CORRUPT and b"changes are missing" in told, "a file is missing: code %d, %s" % (code, told))
