"""One node: how it starts, what it refuses, how it ends."""
import os
import re
import signal
import socket
import subprocess

import msgpack
import zmq
from kit.commands import CHANGEAGENTD, run_merged as run_to_end
from kit.harness import (PATIENCE_MS, PATIENCE_S, Skipped, ask, ask_until, check, context, log_of, must_stay,
                         probe_status, put, put_until_done, read_json, run_tool, status, tool, wait_for, wait_up)
from kit.nodes import Paused


def test_a_node_without_configuration(sandbox):
    for port in (7600, 7601, 7602):
        probe = socket.socket()
        try:
            probe.bind(("127.0.0.1", port))
        except OSError as error:
            raise Skipped("port %d is taken" % port) from error
        finally:
            probe.close()
    data = os.path.join(sandbox.dir, "data")
    with open(os.path.join(sandbox.dir, "log.txt"), "w") as log:
        sandbox.run([CHANGEAGENTD, "--data", data], stdout=log, stderr=log)
    wait_for("a leader", lambda: (ask("tcp://127.0.0.1:7600", "status", 1) or {}).get("role") == "leader")
    check(put_until_done("tcp://127.0.0.1:7600", "hello")["id"] == 1, "the first write has another id")
    pids = read_json(os.path.join(data, "run", "pids.json"))
    sandbox.processes[-1].send_signal(signal.SIGTERM)
    check(sandbox.processes[-1].wait(timeout=PATIENCE_S) == 0, "it did not end with code 0")
    check(not any(tool.lives(process) for process in pids["pids"].values()), "a child is left")


def test_what_is_written_is_there_after_a_restart(sandbox):
    cluster = sandbox.cluster(1)
    node = cluster.nodes[0]
    api = node.places()["api"]
    first = put_until_done(api, "one")
    wait_for("the change to be applied", lambda: status(node).get("last_id") == first["id"])
    chain = status(node)["chain"]
    for stop in (node.stop, node.kill):
        stop()
        node.start()
        wait_for("a leader", lambda: status(node).get("role") == "leader")
        found = ask_until(api, "get", "get_is", id=first["id"])
        check(bytes(found["change"]["data"]) == b"one", "another change at the id")
        check(status(node)["chain"] == chain, "another chain after the restart")


def test_a_leader_that_waits_for_nothing_serves_reads_and_writes(sandbox):
    """A new consensus process finds the new storage sooner than the api, whose attempts to connect have slowed down."""
    node = sandbox.cluster(1).nodes[0]
    api = node.places()["api"]

    def is_serving():
        state = probe_status(node)
        return state.get("role") == "leader" and not state.get("waits_for")
    processes = node.processes()
    with Paused([processes["supervisor"]]):
        tool.send_signal(processes["storage"], signal.SIGKILL)
        wait_for("the loss of storage", lambda: not is_serving())
        must_stay(0.5, lambda: not is_serving(), "it serves without storage")
        tool.send_signal(processes["consensus"], signal.SIGKILL)
    wait_for("a leader", is_serving, every=0)
    replies = [ask(api, "list"), put(api, "x")]
    check([reply["verb"] for reply in replies] == ["list_is", "put_done"], "%r" % replies)


def test_the_first_write_after_a_restart_can_be_read(sandbox):
    """The api has two links to storage. The one for reads is late here, because its socket must be made again."""
    node = sandbox.cluster(1).nodes[0]
    api = node.places()["api"]
    for _ in range(3):
        killed = node.processes()["api"]
        os.unlink(os.path.join(node.data, "run", "keeper.ipc"))
        tool.send_signal(killed, signal.SIGKILL)
        wait_for("a new api", lambda: node.processes().get("api") not in (None, killed), every=0.001)
        wait_for("a write", lambda: put(api, "one")["verb"] == "put_done", every=0.001)
        reply = ask(api, "list")
        check(reply["verb"] == "list_is", "%r" % reply)


def first_hello(node):
    """The reply to a hello that a new api gets before it has heard from storage."""
    processes, api = node.processes(), node.places()["api"]
    with context.socket(zmq.DEALER) as client:
        client.linger = 0
        with Paused([processes["storage"]]):
            tool.send_signal(processes["api"], signal.SIGKILL)
            wait_for("a new api", lambda: node.processes().get("api") not in (None, processes["api"]))
            client.connect(api)
            for verb in "hello", "status":
                client.send(msgpack.packb({"verb": verb, "req": 1}))
            check(client.poll(PATIENCE_MS), "no reply")
        replies = [msgpack.unpackb(client.recv()) for _ in range(2) if client.poll(PATIENCE_MS)]
    return next(reply for reply in replies if reply["verb"] == "hello_is")


def test_the_first_hello_names_cluster_and_history(sandbox):
    """The node waits only so long, so a busy machine may need another try."""
    node = sandbox.cluster(1).nodes[0]
    history = status(node)["history"]
    check(any(first_hello(node).get("history") == history for _ in range(3)), "the reply has no history")


def test_follow_ends_with_who_reads_it(sandbox):
    node = sandbox.cluster(1).nodes[0]
    put_until_done(node.places()["api"], "one")
    process = sandbox.run([os.path.join(tool.BIN, "changeagent"), "follow", "-o", "ndjson", "-e", node.places()["api"]],
                          stdout=subprocess.PIPE)
    check(b'"one"' in process.stdout.readline(), "no change")
    process.stdout.close()
    wait_for("its end", lambda: process.poll() is not None, every=0.01)
    check(process.returncode == -signal.SIGPIPE, "it ended with %d" % process.returncode)
    check(run_tool(node, "put", "below a path", "--tag", "a/b")[0] == 0, "no put")
    code, said, text = run_tool(node, "follow", "--tag", "a/*", "-n", "1", "-o", "ndjson")
    check(code == 0 and "below a path" in said, "follow: %d %s" % (code, text))


def test_a_killed_supervisor_leaves_nothing_behind(sandbox):
    cluster = sandbox.cluster(1)
    node = cluster.nodes[0]
    for paused in (None, "storage"):
        victims = node.processes()
        check(len(victims) == 5, "%d processes" % len(victims))
        if paused:
            tool.send_signal(victims[paused], signal.SIGSTOP)
        tool.send_signal(victims["supervisor"], signal.SIGKILL)
        wait_for("the end of all", lambda: not any(map(tool.lives, victims.values())))
        node.start()
        wait_up(node)


def test_a_second_supervisor_is_refused_and_told_who_is_there(sandbox):
    cluster = sandbox.cluster(1)
    node = cluster.nodes[0]
    holder = node.processes()["supervisor"]["pid"]
    code, text = run_to_end([CHANGEAGENTD, "--config", node.config, "--lock-wait-ms", "200"])
    check(code == 111, "code %d" % code)
    check("E_LOCKED" in text and "holder_pid=%d" % holder in text, text)
    check(status(node)["role"] == "leader", "the first one was disturbed")


def test_a_killed_child_is_back_at_once(sandbox):
    cluster = sandbox.cluster(1, extra={"supervisor": {"healthy_ms": 1, "delay_first_ms": 60000}})
    node = cluster.nodes[0]
    for name in tool.CHILDREN:
        victim = node.processes()[name]
        tool.send_signal(victim, signal.SIGKILL)
        wait_for("another %s" % name, lambda: node.processes().get(name, victim) != victim, every=0.005,
                 seconds=40)  # a delay would last at least 45 s
        wait_up(node)
    wait_for("a leader", lambda: status(node).get("role") == "leader")
    put_until_done(node.places()["api"], "after")


def test_who_dies_again_and_again_takes_the_node_down(sandbox):
    cluster = sandbox.cluster(1, extra={"supervisor": {"budget": 2, "healthy_ms": 1}})
    node = cluster.nodes[0]
    supervisor = node.processes()["supervisor"]
    for _ in range(3):
        wait_up(node)
        victim = node.processes()["discovery"]
        tool.send_signal(victim, signal.SIGKILL)
        wait_for("its end", lambda: node.processes().get("discovery") != victim)
    wait_for("the end of the node", lambda: not tool.lives(supervisor))
    check("event=node_down because_of=discovery code=111" in log_of(node), "the log does not say why")
    check("its log lines above" in log_of(node), "the log does not point to the cause")
    check(not node.processes(), "a child is left")


MEMBER = '    member = "tcp://127.0.0.1:%d rq:rM>}U?@Lns47E1%%kR.o@n%%FcmmsL/@{H8]yf7"\n'

MISTAKES = {
    # name: (content, words the complaint must hold; ":2:" is a line number)
    "unknown section": ("nodes\n    name = a\n", ["nodes", ":1:"]),
    "unknown key": ("consensus\n    hartbeat_ms = 100\n", ["consensus/hartbeat_ms", ":2:", "known options are"]),
    "a key of another section": ("api\n    heartbeat_ms = 100\n", ["api/heartbeat_ms", ":2:", "known options are"]),
    "a key outside of any section": ("heartbeat_ms = 100\n", ["heartbeat_ms", ":1:"]),
    "a section with a value": ("consensus = 5\n", ["consensus", ":1:", "takes no value"]),
    "a key with keys below it": ("consensus\n    heartbeat_ms = 100\n        deeper = 1\n", ["consensus/heartbeat_ms", ":2:"]),
    "a key twice": ("consensus\n    heartbeat_ms = 100\n    heartbeat_ms = 200\n", ["consensus/heartbeat_ms", ":3:", "twice"]),
    "a key without a value": ("consensus\n    heartbeat_ms =\n", ["consensus/heartbeat_ms", ":2:", "no value"]),
    "not a number": ("consensus\n    heartbeat_ms = soon\n", ["consensus/heartbeat_ms", "soon", ":2:"]),
    "a number with a wrong unit": ("consensus\n    heartbeat_ms = 100MB\n", ["consensus/heartbeat_ms", "100MB"]),
    "a number below zero": ("consensus\n    heartbeat_ms = -5\n", ["consensus/heartbeat_ms", "-5"]),
    "a number beyond 64 bits": ("consensus\n    heartbeat_ms = 99999999999999999999\n", ["consensus/heartbeat_ms", "from 10 to"]),
    "out of range": ("supervisor\n    budget = 1000\n", ["supervisor/budget", "1000"]),
    "not yes or no": ("api\n    plain = maybe\n", ["api/plain", "maybe"]),
    "no endpoint": ("api\n    listen = localhost\n", ["api/listen", "localhost"]),
    "no port": ('api\n    listen = "tcp://127.0.0.1"\n', ["api/listen", "tcp://ADDRESS:PORT"]),
    "a port that is none": ('api\n    listen = "tcp://127.0.0.1:99999"\n', ["api/listen", "99999", "65535"]),
    "another transport": ('consensus\n    listen = "pgm://127.0.0.1:7602"\n', ["consensus/listen", "pgm"]),
    "clients from everywhere": (
        'consensus\n    listen = "tcp://127.0.0.1:%d"\napi\n    listen = "tcp://0.0.0.0:%d"\n    stream = "tcp://127.0.0.1:%d"\n',
        ["api/plain"]),
    "no log level": ("node\n    log_level = loud\n", ["node/log_level", "loud"]),
    "a text that is too long": ("node\n    name = %s\n" % ("x" * 5000), ["node/name", "4096"]),
    "an option below another one's place": ("consensus\n    heartbeat_ms = 100\n  expect = 1\n", ["expect", ":3:", "indented less"]),
    "a section twice": ("node\n    name = a\napi\nnode\n    name = b\n", ["node", ":4:", "line 1"]),
    "a variable of the shell": ("node\n    run_dir = \"$HOME/x\"\n", ["node/run_dir", ":2:", "$HOME"]),
    "another encoding": ("node\n    name = \"\xfc\"\n", ["node/name", ":2:", "UTF-8"]),
    "a quote that never ends": ('node\n    name = "abc\n', ["(2)", '"']),
    "bytes of nobody": ("\x01\x02\xff\x00garbage", ["wrong.zpl"]),
    "a file that is too large": ("#" * (2 << 20), ["1 MiB"]),
    "a member without a key": ('consensus\n    member = "tcp://127.0.0.1:1"\n', ["consensus/member", "PUBLICKEY"]),
    "a member twice": ("consensus\n" + MEMBER % 1 + MEMBER % 2, ["consensus/member", "same key"]),
    "too many members": ("consensus\n" + "".join(MEMBER % port for port in range(1, 18)), ["consensus/member", ":18:", "16 times"]),
    "fewer expected than listed": ("consensus\n    expect = 1\n" + MEMBER % 1, ["consensus/expect", "at least"]),
    "more expected than there may be": ("consensus\n    expect = 10\n", ["consensus/expect", "10"]),
    "a hint that is none": ('discovery\n    member = "somewhere"\n', ["discovery/member", "somewhere"]),
    "an election faster than the heartbeat": (
        "consensus\n    heartbeat_ms = 1000\n    election_min_ms = 500\n    election_max_ms = 600\n", ["consensus/heartbeat_ms", "half"]),
    "election times turned round": ("consensus\n    election_min_ms = 5000\n", ["consensus/election_min_ms", "election_max_ms"]),
}

# Found by a process as it starts, not by the schema: these need ports that are free.
STARTS_FIRST = ("a hint that is none", "clients from everywhere")
PLACES = 'consensus\n    listen = "tcp://127.0.0.1:%d"\napi\n    listen = "tcp://127.0.0.1:%d"\n    stream = "tcp://127.0.0.1:%d"\n'


def with_ports(content):
    ports = tuple(tool.free_ports(3))
    if "%d" in content:
        return content % ports
    return content if "consensus" in content else content + PLACES % ports


def complaint(text):
    """What is said, without the line that shows all settings as they are."""
    return "\n".join(line for line in text.splitlines() if "event=started" not in line)


def test_each_mistake_in_the_configuration_is_told(sandbox):
    silent = []
    for name, (content, words) in MISTAKES.items():
        path = os.path.join(sandbox.dir, "wrong.zpl")
        with open(path, "wb") as file:
            file.write((with_ports(content) if name in STARTS_FIRST else content).encode("latin-1"))
        data = os.path.join(sandbox.dir, re.sub(" ", "_", name))
        code, text = run_to_end([CHANGEAGENTD, "--config", path, "--data", data])
        missing = [word for word in words if word not in complaint(text)]
        if code != 100 or missing:
            silent.append("%s: code %d, without %s in %r" % (name, code, missing, text[-600:]))
    file = os.path.join(sandbox.dir, "wrong.zpl")
    for flags, word in (
            (["--config", "/no/such/file"], "/no/such/file"), (["--config", sandbox.dir], "directory"), (["--dta", "x"], "--dta"),
            (["--data"], "--data"), (["stray"], "stray"), (["--data", file], "directory"), (["--data", ""], "directory"),
            (["--data", "/" + "x" * 5000], "--data"), (["--budget", "many"], "--budget"), (["--run-dir", file], "directory")):
        code, text = run_to_end([CHANGEAGENTD] + (["--data", os.path.join(sandbox.dir, "d")] if "--data" not in flags else []) + flags)
        if code != 100 or word not in complaint(text):
            silent.append("%s: code %d %r" % (flags, code, text[-600:]))
    check(not silent, "\n".join(silent))


LATE = "198.51.100.7"  # for documentation, so nobody's


def test_an_address_that_the_machine_gets_later(sandbox):
    """Who starts a node waits for it; who founds a cluster is told; a file may be that of another machine."""
    config, ports = os.path.join(sandbox.dir, "late.zpl"), tool.free_ports(3)
    with open(config, "w") as file:
        file.write((PLACES % tuple(ports)).replace("127.0.0.1", LATE).replace("api\n", "    expect = 1\napi\n") + "    plain = yes\nnode\n    data = \"%s/data\"\n" % sandbox.dir)
    code, text = run_to_end([CHANGEAGENTD, "--config", config, "--check-config"])
    check(code == 0, "--check-config: code %d %r" % (code, text))
    code, text = run_to_end([CHANGEAGENTD, "--config", config, "--init"])
    check(code == 100 and "consensus/listen" in text and LATE in text, "--init: code %d %r" % (code, text))
    if os.geteuid() != 0:
        raise Skipped("only root makes network namespaces")
    holder = sandbox.run(["unshare", "--net", "sleep", "100"])
    space = "/proc/%d/ns/net" % holder.pid
    wait_for("a network namespace", lambda: os.readlink(space) != os.readlink("/proc/self/ns/net"))
    inside = ["nsenter", "--net=" + space]
    check(run_to_end(inside + ["ip", "link", "set", "lo", "up"])[0] == 0, "no loopback")
    log = os.path.join(sandbox.dir, "late.log")
    with open(log, "w") as file:
        sandbox.run(inside + [CHANGEAGENTD, "--config", config], stderr=file)

    def missing():
        with open(log) as file:
            return file.read().count("event=address_missing")
    wait_for("three endpoints to wait", lambda: missing() == 3)
    check(run_to_end(inside + ["ip", "address", "add", LATE + "/32", "dev", "lo"])[0] == 0, "no address")
    client = [os.path.join(tool.BIN, "changeagent"), "put", "x", "--timeout", "500", "-e", "tcp://%s:%d" % (LATE, ports[1])]
    wait_for("a write", lambda: run_to_end(inside + client)[0] == 0)


def test_the_key_is_made_once_and_shown(sandbox):
    data = os.path.join(sandbox.dir, "data")
    code, first = run_to_end([CHANGEAGENTD, "--data", data, "--show-key"])
    check(code == 0 and re.fullmatch(r"[0-9a-z]{1,13} [!-~]{40}\n", first), "code %d %r" % (code, first))
    check(run_to_end([CHANGEAGENTD, "--data", data, "--show-key"]) == (0, first), "another key the second time")
    secret = os.path.join(data, "identity", "node.key_secret")
    check(os.stat(secret).st_mode & 0o777 == 0o600, "the secret key may be read by others")
    os.chmod(secret, 0o644)
    code, text = run_to_end([CHANGEAGENTD, "--data", data])
    check(code == 100 and "others may read" in text, "code %d %r" % (code, text))


def test_a_volume_whose_group_has_rights(sandbox):
    """Kubernetes gives them at each mount (fsGroup)."""
    cluster = sandbox.cluster(1)
    node = cluster.nodes[0]
    node.stop()
    for directory, _, files in os.walk(node.data):
        os.chmod(directory, 0o2770)
        for name in files:
            os.chmod(os.path.join(directory, name), 0o660)
    node.start()
    check(log_of(node).count("event=group_rights_removed") == 2, log_of(node)[-1000:])
    secret = os.path.join(node.data, "identity", "node.key_secret")
    check(os.stat(secret).st_mode & 0o777 == 0o600, "the group may read the secret key")
    wait_for("a leader", lambda: status(node).get("role") == "leader")
