"""The systems that scripts/bench-rivals compares, each as a cluster of three on loopback, and the load on them."""
import collections
import importlib.machinery
import importlib.util
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.request

ROOT = os.path.realpath(os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..", ".."))
LOAD = os.path.join(ROOT, "build", "plain", "tests", "bench", "rival-load")
RETAINED = 1_000_000  # revisions of etcd, and with Ours.set_retention our changes

# The arguments of rival-load; load.c explains `mode` and `keys`.
Load = collections.namedtuple("Load", "outstanding connections size seconds warm mode keys", defaults=(1, "append", 0))


def load_tool(name):
    loader = importlib.machinery.SourceFileLoader(name, os.path.join(ROOT, "scripts", name))
    module = importlib.util.module_from_spec(importlib.util.spec_from_loader(name, loader))
    loader.exec_module(module)
    return module


tool = load_tool("cluster")


def use_release_build():
    if "CHANGEAGENT_BIN" in os.environ:
        return
    folder = os.path.join("build", "release", "bin")
    names = ["changeagent", "changeagentd"] + [
        "changeagent-" + child for child in ("api", "consensus", "discovery", "gateway", "storage")]
    subprocess.run(["make", "-s", "-C", ROOT, "-j%d" % (os.cpu_count() or 1), "VARIANT=release"] +
                   [os.path.join(folder, name) for name in names], check=True, stdout=sys.stderr)
    tool.BIN = os.path.join(ROOT, folder)


def fetch(url):
    try:
        with urllib.request.urlopen(url, timeout=2) as answer:
            return answer.read().decode()
    except OSError:
        return ""


def with_children(pids):
    """The fields of /proc/PID/stat after the name, by pid, of these processes and their running children."""
    found = {}
    for entry in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open("/proc/%s/stat" % entry, "rb") as file:
                fields = file.read().rsplit(b")", 1)[1].split()
        except OSError:
            continue
        if int(entry) in pids or int(fields[1]) in pids:
            found[int(entry)] = fields
    return found


def precise_cpu_seconds(pids):
    """Of these processes and their children, from their CPU clocks, whose ids are those of clock_getcpuclockid."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in with_children(pids))


def sum_of(pids, file_name, field):
    """The sum of a field of /proc/PID/FILE over these processes and their children."""
    total = 0
    for pid in with_children(pids):
        with open("/proc/%d/%s" % (pid, file_name)) as file:
            total += sum(int(line.split()[1]) for line in file if line.startswith(field + ":"))
    return total


class System:
    """A cluster of three servers below a directory. `detour` maps the port on which a server listens for the other
    servers to the port that they connect to."""
    packages, durable, protocol, program = [], "", None, None

    def __init__(self, base, detour=lambda port: port):
        self.base, self.detour = os.path.join(base, self.name), detour
        os.makedirs(self.base)

    @classmethod
    def version(cls):
        program = cls.program or os.path.join(cls.tool.BIN, "changeagent")
        return subprocess.check_output([program, "--version"], text=True).splitlines()[0]

    def begin(self, load, port=None):
        """A system that was too busy for its heartbeats may be without a leader for a while."""
        port = port or tool.wait_for("%s to have a leader" % self.name, self.leader, every=0.1)
        return begin_load(self.protocol or self.name, port, load)

    def run(self, load):
        return result_of(self.begin(load))

    def cpu_seconds(self):
        ticks = sum(int(fields[11]) + int(fields[12]) for fields in with_children(self.pids()).values())
        return ticks / os.sysconf("SC_CLK_TCK")

    def wait_until_idle(self):
        """Returns when the servers have hardly used the processor and the disk for a second. An idle node still
        scrubs its files slowly."""
        def is_idle():
            cpu, written, read = self.cpu_seconds(), self.written_bytes(), self.read_bytes()
            time.sleep(1)
            return (self.cpu_seconds() - cpu < 0.2 and self.written_bytes() - written < 1 << 16
                    and self.read_bytes() - read < 1536 * 1024)
        tool.wait_for("%s to be idle" % self.name, is_idle, seconds=600)

    def peak_memory_bytes(self):
        """Of the largest node: the sum of the peaks of its processes."""
        return 1024 * max(sum_of([pid], "status", "VmHWM") for pid in self.pids())

    def written_bytes(self):
        return sum_of(self.pids(), "io", "write_bytes")

    def read_bytes(self):
        return sum_of(self.pids(), "io", "read_bytes")

    def disk_bytes(self):
        return int(subprocess.check_output(["du", "-s", "-B1", self.base]).split()[0])


def begin_load(protocol, port, load):
    return subprocess.Popen([LOAD, protocol, "127.0.0.1:%d" % port, *map(str, load)], stdout=subprocess.PIPE)


def result_of(process):
    output = process.communicate()[0]
    if process.returncode != 0:
        raise tool.Failed("%s exited with code %d" % (" ".join(process.args), process.returncode))
    return json.loads(output)


class Rival(System):
    """The subclasses have what differs between the other systems."""
    members = 3

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.ports = [tool.free_ports(4) for _ in range(self.members)]
        self.processes = []

    def launch(self, number, command):
        with open(os.path.join(self.base, "%d.log" % number), "ab") as log:
            self.processes.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                                   cwd=self.base, process_group=0))

    def start(self):
        for number in range(self.members):
            self.launch(number, self.command(number))
        tool.wait_for("%s to be up" % self.name, self.is_up, every=0.1)

    def stop(self):
        for process in self.processes:
            os.killpg(process.pid, signal.SIGKILL)  # each is a group of its own
            process.wait()
        self.processes = []

    def pids(self):
        return [process.pid for process in self.processes]


class Etcd(Rival):
    name, packages, durable = "etcd", ["libnghttp2-dev"] + ["etcd-server"] * (not shutil.which("etcd")), \
        "synced on a quorum"
    program, flags = "etcd", []

    def command(self, number):
        clients, peers = ["http://127.0.0.1:%d" % ports[0] for ports in self.ports], \
            ["http://127.0.0.1:%d" % self.detour(ports[1]) for ports in self.ports]
        return ["etcd", "--name", "n%d" % number, "--data-dir", os.path.join(self.base, "n%d" % number),
                "--listen-client-urls", clients[number], "--advertise-client-urls", clients[number],
                "--listen-peer-urls", "http://127.0.0.1:%d" % self.ports[number][1],
                "--initial-advertise-peer-urls", peers[number],
                "--initial-cluster", ",".join("n%d=%s" % pair for pair in enumerate(peers)),
                "--initial-cluster-state", "new", "--quota-backend-bytes", str(8 << 30), "--log-level", "error",
                "--auto-compaction-mode", "revision", "--auto-compaction-retention", str(RETAINED)] + self.flags

    def leader(self):
        for ports in self.ports:
            if "\netcd_server_is_leader 1" in fetch("http://127.0.0.1:%d/metrics" % ports[0]):
                return ports[0]
        return 0

    def is_up(self):
        return self.leader() and all('"true"' in fetch("http://127.0.0.1:%d/health" % ports[0]) for ports in self.ports)


class EtcdForManyKeys(Etcd):
    """By default, etcd keeps 100,000 entries in memory. In a preload, these would contain every value."""
    flags = ["--snapshot-count", "10000"]


class Nats(Rival):
    name, packages, durable = "nats", ["nats-server", "libnghttp2-dev"], "NOTHING synced before the reply (every 2 min)"
    program = "nats-server"
    # Without a limit of its own, a stream of NATS 2.15 takes 1000 consumers.
    stream = {"name": "S", "subjects": ["s.>"], "storage": "file", "max_consumers": 1_000_000}

    def command(self, number):
        path = os.path.join(self.base, "%d.conf" % number)
        routes = ", ".join("nats://127.0.0.1:%d" % ports[1] for ports in self.ports)
        with open(path, "w") as file:
            file.write('server_name: n%d\nlisten: 127.0.0.1:%d\nhttp: 127.0.0.1:%d\nmax_pending: 256MB\n'
                       'jetstream { store_dir: "%s", max_mem: 1G, max_file: 20G }\n'
                       'cluster { name: bench, listen: 127.0.0.1:%d, routes: [ %s ] }\n' % (
                           number, self.ports[number][0], self.ports[number][2],
                           os.path.join(self.base, "n%d" % number), self.ports[number][1], routes))
        return ["nats-server", "-c", path]

    def ask(self, subject, body):
        """Sends one request to the JetStream API, and returns the reply."""
        with socket.create_connection(("127.0.0.1", self.ports[0][0]), timeout=5) as link:
            link.sendall(b'CONNECT {"verbose":false}\r\nSUB answer 1\r\nPUB %s answer %d\r\n%s\r\n' % (
                subject.encode(), len(body), body.encode()))
            seen = b""
            while b"MSG answer" not in seen or not seen.endswith(b"}\r\n"):
                part = link.recv(65536)
                if not part:
                    return {}
                seen += part
            return json.loads(seen[seen.index(b"MSG answer"):].split(b"\r\n", 1)[1])

    def is_up(self):
        if not all('"ok"' in fetch("http://127.0.0.1:%d/healthz" % ports[2]) for ports in self.ports):
            return False
        try:
            self.ask("$JS.API.STREAM.CREATE.S", json.dumps({**self.stream, "num_replicas": 3}))
            return self.leader() != 0
        except OSError:
            return False

    def leader(self):
        info = self.ask("$JS.API.STREAM.INFO.S", "")
        name = info.get("cluster", {}).get("leader", "")
        replicas = info.get("cluster", {}).get("replicas", [])
        return self.ports[int(name[1:])][0] if name and all(each["current"] for each in replicas) else 0


class Redis(Rival):
    name, packages = "redis", ["redis-server", "libnghttp2-dev"]
    durable = "synced on the primary, received by one replica"
    program = "redis-server"

    def command(self, number):
        os.makedirs(os.path.join(self.base, "n%d" % number))
        return ["redis-server", "--bind", "127.0.0.1", "--port", str(self.ports[number][0]), "--dir",
                os.path.join(self.base, "n%d" % number), "--appendonly", "yes", "--appendfsync", "always", "--save", "",
                "--auto-aof-rewrite-percentage", "0", "--repl-diskless-sync-delay", "0"] + (
                    ["--replicaof", "127.0.0.1", str(self.ports[0][0])] if number > 0 else [])

    def leader(self):
        return self.ports[0][0]

    def is_up(self):
        try:
            with socket.create_connection(("127.0.0.1", self.leader()), timeout=2) as link:
                link.sendall(b"INFO replication\r\n")
                return link.recv(65536).count(b"state=online") == 2
        except OSError:
            return False


class Ours(System):
    name, packages, durable = "ours", ["libnghttp2-dev"], "synced on a quorum, applied and indexed"
    tool = tool

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.cluster = self.tool.Cluster(self.base)

    def start(self):
        self.cluster.make(3)
        members = ["tcp://127.0.0.1:%d %s" % (self.detour(port_of(node, "peer")), node.places()["key"])
                   for node in self.cluster.nodes]
        for node in self.cluster.nodes:
            self.cluster.write_config(node, members)
        self.cluster.up()

    def stop(self):
        self.cluster.kill_all()

    def pids(self):
        return [node.processes()["supervisor"]["pid"] for node in self.cluster.nodes if node.processes()]

    def set_retention(self):
        subprocess.run([os.path.join(self.tool.BIN, "changeagent"), "cluster", "config", "set",
                        "retention.min_records=%d" % RETAINED, "--endpoints", self.leader_node().places()["api"]],
                       check=True, stdout=subprocess.DEVNULL)

    def leader_node(self):
        return next(node for node in self.cluster.nodes
                    if node.processes() and (node.status() or {}).get("role") == "leader")

    def leader(self):
        return port_of(self.leader_node(), "api")


class OtherBuild(Ours):
    """changeagent with the programs of another build, whose directory is set in `tool.BIN`."""
    name, protocol = "other", "ours"
    tool = load_tool("cluster")


def port_of(node, place):
    return int(node.places()[place].rsplit(":", 1)[1])


RIVALS = {rival.name: rival for rival in (Etcd, Nats, Redis, OtherBuild)}


def install(systems):
    wanted = sorted({package for system in systems for package in system.packages})
    state = subprocess.run(["dpkg-query", "-W", "-f", "${Package} ${db:Status-Status}\n"] + wanted,
                           stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, check=False).stdout.decode()
    missing = [package for package in wanted if "%s installed" % package not in state]
    if not missing:
        return
    print("bench-rivals: installing %s" % " ".join(missing), file=sys.stderr)
    # Debian starts a service when it is installed. The policy file prevents that.
    policy = "/usr/sbin/policy-rc.d"
    as_root = [] if os.geteuid() == 0 else ["sudo"]
    script = ("set -e; [ -e %s ] || { printf '#!/bin/sh\\nexit 101\\n' > %s; chmod +x %s; trap 'rm -f %s' EXIT; }; "
              "apt-get update -q; DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends %s" % (
                  policy, policy, policy, policy, " ".join(missing)))
    subprocess.run(as_root + ["sh", "-c", script], check=True, stdout=sys.stderr)
