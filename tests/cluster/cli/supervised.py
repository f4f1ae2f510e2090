"""`follow`, `watch` and `lock` under what supervises them: a restart after SIGKILL, a container, systemd, logrotate."""
import contextlib
import os
import signal
from typing import Any

from kit.commands import CHANGEAGENT, command, execute
from kit.consumers import places
from kit.files import text_of
from kit.harness import PATIENCE_S, Sandbox, Skipped, check, wait_for
from kit.locks import touch, wait_error, wait_file
from kit.nodes import one_node

# The first run starts a daemon, and waits for the file `finish`.
SLOW_AT_FIRST = """value=$(cat)
if mkdir started 2>/dev/null; then
    sleep 600 &
    while [ ! -e finish ]; do sleep 0.02; done
fi
echo "$value" >>values"""


def start(sandbox: Sandbox, node: Any, *words: str, before: tuple[str, ...] = ()) -> Any:
    return sandbox.run([*before, CHANGEAGENT, "-e", node.places()["api"], *words], cwd=sandbox.dir, process_group=0,
                       stdout=os.path.join(sandbox.dir, "out"), stderr=os.path.join(sandbox.dir, "err"))


def children_of(pid: int) -> list[int]:
    """Including zombies."""
    stats = {int(name): text_of("/proc/%s/stat" % name) for name in os.listdir("/proc") if name.isdigit()}
    return [child for child, stat in stats.items() if stat.rpartition(")")[2].split()[1:2] == [str(pid)]]


def test_follow_waits_for_the_command_of_a_killed_predecessor(sandbox: Sandbox) -> None:
    node, values = one_node(sandbox), os.path.join(sandbox.dir, "values")
    words = ("follow", "--consumer", "c%d" % os.getpid(), "--count", "2", "--", "sh", "-c", SLOW_AT_FIRST)
    for value in ("old", "new"):
        command(node, "put", value)
    first = start(sandbox, node, *words)
    try:
        wait_file(sandbox, "started")
        twin = start(sandbox, node, *words[:3], "--retries", "0", "--", "false")
        wait_error(sandbox, "standing by", "err")
        twin.terminate()
        check(twin.wait(PATIENCE_S) == 0, "a standby has run its command")
        first.kill()
        first.wait()
        second = start(sandbox, node, *words)
        wait_error(sandbox, "waiting for process", "err")
        check(not os.path.exists(values), "it has not waited")
        touch(sandbox, "finish")
        check(second.wait(PATIENCE_S) == 0 and text_of(values).split() == ["old", "old", "new"], text_of(values))
    finally:
        os.killpg(first.pid, signal.SIGKILL)


def test_follow_stops_cleanly_for_systemd_and_logrotate(sandbox: Sandbox) -> None:
    node = one_node(sandbox)
    command(node, "put", "x")
    unit = start(sandbox, node, "follow", "--consumer", "unit", "--retries", "0", "--",
                 "sh", "-c", "touch a; exec sleep 600")
    wait_file(sandbox, "a")
    os.killpg(unit.pid, signal.SIGTERM)
    check(unit.wait(PATIENCE_S) == 0 and places(node)["unit"][0] == 0,
          "SIGTERM for all processes: %r" % unit.returncode)

    rotated = start(sandbox, node, "follow", "--consumer", "rotated", "--",
                    "sh", "-c", "touch b; while [ -e b ] && [ ! -e finish ]; do sleep 0.02; done")
    wait_file(sandbox, "b")
    rotated.send_signal(signal.SIGHUP)
    touch(sandbox, "finish")
    check(rotated.wait(PATIENCE_S) == 0 and places(node)["rotated"][0] == 1, "SIGHUP: %r" % rotated.returncode)


def test_follow_and_sync_ignore_the_user_signals_but_their_commands_do_not(sandbox: Sandbox) -> None:
    node = one_node(sandbox)
    command(node, "put", "app/a", "x")
    script = "echo $$ >new; mv new %s; exec sleep 600"
    for name, words in (("follow", ["--consumer", "c", "--retries", "0", "--", "sh", "-c", script % "follow"]),
                        ("sync", ["app/", "live", "--once", "--check", script % "sync"])):
        process = start(sandbox, node, name, *words)
        wait_file(sandbox, name)
        process.send_signal(signal.SIGUSR2)
        os.killpg(process.pid, signal.SIGUSR1)
        with open(os.path.join(sandbox.dir, name)) as file, contextlib.suppress(ProcessLookupError):
            os.kill(int(file.read()), signal.SIGUSR1)
        check(process.wait(PATIENCE_S) > 0, "%s ended with %d, and not for its command" % (name, process.returncode))


def test_commands_as_the_first_process_of_a_container(sandbox: Sandbox) -> None:
    container = ("unshare", "--pid", "--fork", "--kill-child", "--mount-proc")
    if execute(*container, "true").returncode != 0:
        raise Skipped("only root creates namespaces")
    node, out = one_node(sandbox), os.path.join(sandbox.dir, "out")
    command(node, "put", "ready", "--key", "k")
    orphan = "(sleep 0.1 &); echo ready"
    for code, children, words in ((143, 0, ["follow"]), (143, 0, ["watch", "k"]),
                                  (0, 0, ["follow", "--consumer", "c", "--", "sh", "-c", orphan]),
                                  (143, 2, ["lock", "job", "--", "sh", "-c", orphan + "; exec sleep 600"])):
        before = text_of(out).count("ready")
        outside = start(sandbox, node, *words, before=container)
        wait_for("the output of %r" % words, lambda: text_of(out).count("ready") > before)
        first = children_of(outside.pid)[0]
        wait_for("no zombie of %r" % words, lambda: len(children_of(first)) == children)
        os.kill(first, signal.SIGTERM)
        check(outside.wait(PATIENCE_S) == code, "%r: exit code %r" % (words, outside.returncode))
