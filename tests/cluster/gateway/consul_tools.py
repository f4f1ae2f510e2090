"""The `consul` command, Ansible, OpenTofu and Vault, unmodified: `make consul-test`.

Each scenario runs against a real Consul first, so that it expects nothing that Consul does not do. The keys then move
with the commands of docs/moving.md, and the scenario runs against the gateway."""
import contextlib
import json
import os
import re
import signal
import subprocess
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any, Iterator

from kit.commands import endpoints_of, execute
from kit.consul_clients import run_node_client, run_python_client
from kit.files import text_of
from kit.harness import PATIENCE_S, Sandbox, check, long_only, must_stay, tool, wait_for
from kit.manual import blocks
from kit.nodes import cluster_and_leader
from kit.real_consul import enter_namespace, one_consul
from kit.shell import same

GATEWAY = "127.0.0.1:7680"  # as in the manual; it is free in the test's own namespace

# The provisioner keeps `tofu apply`, and thus its lock, waiting while the file `hold` exists.
RESOURCES = """
resource "terraform_data" "large" {
  triggers_replace = file("content")
  provisioner "local-exec" {
    command = "touch applying; for i in $(seq 1200); do [ -e hold ] || break; sleep 0.1; done"
    quiet   = true
  }
}
output "digest" {
  value = sha256(terraform_data.large.triggers_replace)
}
"""
VAULT_SERVER = """
disable_mlock = true
api_addr      = "http://127.0.0.1:%(port)d"
cluster_addr  = "https://127.0.0.1:%(cluster_port)d"
listener "tcp" {
  address         = "127.0.0.1:%(port)d"
  cluster_address = "127.0.0.1:%(cluster_port)d"
  tls_disable     = true
}
"""


def start_consul(sandbox: Sandbox) -> str:
    """Enters the namespace, and returns the address of a real Consul."""
    enter_namespace()
    os.chdir(sandbox.dir)
    os.environ.update(HOME=sandbox.dir, TF_CLI_CONFIG_FILE=os.devnull, PATH=tool.BIN + ":" + os.environ["PATH"])
    address = os.environ["CONSUL_HTTP_ADDR"] = one_consul(sandbox).address
    return address


def sample(start: str, address: str) -> str:
    """Returns the manual's configuration that begins with this word."""
    found, = (block for block in blocks("docs/moving.md", "hcl") if block.startswith(start))
    return str(found).replace(GATEWAY, address)


@contextlib.contextmanager
def process_group(sandbox: Sandbox, name: str, *argv: str) -> Iterator["subprocess.Popen[bytes]"]:
    """Runs a program with its output in NAME.log, and kills it and its children at the end of the block."""
    process = sandbox.run(argv, stdin=subprocess.DEVNULL, stdout=name + ".log", stderr=name + ".log",
                          start_new_session=True)
    try:
        yield process
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


@contextlib.contextmanager
def moved(sandbox: Sandbox) -> Iterator[None]:
    """Runs the manual's commands with a new cluster. Their gateway serves until the end of the block."""
    consul("kv", "put", "app/color", "blue")
    os.environ["CHANGEAGENT_ENDPOINTS"] = endpoints_of(cluster_and_leader(sandbox)[0].nodes)
    script, = (block for block in blocks("docs/moving.md", "sh") if block.startswith("consul "))
    with process_group(sandbox, "moving", "bash", "-eo", "pipefail", "-c", script) as shell:
        check(shell.wait(120) == 0, "the manual's commands failed: " + text_of("moving.log")[-2000:])
        os.environ["CONSUL_HTTP_ADDR"] = GATEWAY
        same(len(execute("changeagent", "history", "app/color", "-o", "ndjson", code=0).stdout.splitlines()), 2)
        sandbox.say("passed against Consul; the keys have moved")
        yield


def consul(*words: str, code: int = 0) -> str:
    done = execute("consul", *words, code=code)
    return str(done.stdout if code == 0 else done.stderr)


def wait_lines(path: str, *lines: str) -> None:
    wait_for("the lines %r in %s" % (lines, path), lambda: text_of(path).count("\n") >= len(lines))
    same(text_of(path).splitlines(), list(lines))


def use_kv_command() -> None:
    check("No key exists" in consul("kv", "get", "cli/a", code=1), "an absent key")
    consul("kv", "put", "-flags=42", "cli/a", "one")
    details = dict(re.findall(r"^(\w+) +(.*)$", consul("kv", "get", "-detailed", "cli/a"), re.M))
    same([details[name] for name in ("Value", "Flags", "LockIndex", "Session")], ["one", "42", "0", "-"])
    cas = ("-cas", "-modify-index=" + details["ModifyIndex"], "cli/a")
    consul("kv", "put", *cas, "two")
    check("CAS failed" in consul("kv", "put", *cas, "late", code=1), "a stale write")
    check("CAS failed" in consul("kv", "delete", *cas, code=1), "a stale deletion")

    consul("kv", "put", "-base64", "cli/dir/b", "Ynl0ZXM=")
    same(consul("kv", "get", "-keys", "cli/"), "cli/a\ncli/dir/\n")
    same(consul("kv", "get", "-recurse", "-stale", "cli/"), "cli/a:two\ncli/dir/b:bytes\n")
    export = consul("kv", "export", "cli/")
    consul("kv", "delete", "-recurse", "cli/")
    same(json.loads(consul("kv", "export", "cli/")), [])
    consul("kv", "import", export)
    same(consul("kv", "export", "cli/"), export)
    consul("kv", "delete", "-recurse", "cli/")


def use_watch_command(sandbox: Sandbox, name: str, *flags: str) -> None:
    """The handler runs once for each state of the key, and not for other keys."""
    handler = "echo \"$(grep -o '\"Value\":\"[^\"]*' | cut -c 10- | base64 -d)\" >>" + name
    with process_group(sandbox, name, "consul", "watch", *flags, handler):
        wait_lines(name, "")
        consul("kv", "put", name + "/key", "one")
        wait_lines(name, "", "one")
        consul("kv", "put", "unrelated", name)
        consul("kv", "put", name + "/key", "two")
        wait_lines(name, "", "one", "two")
        consul("kv", "delete", name + "/key")
        wait_lines(name, "", "one", "two", "")


def use_lock_command(sandbox: Sandbox, name: str, limit: int) -> None:
    """With a limit above 1, the command uses a semaphore, which is a different protocol."""
    def contender(number: int) -> Any:
        child = "echo start >>{0}; until [ -e {0}.{1} ]; do sleep 0.05; done; echo end >>{0}".format(name, number)
        return process_group(sandbox, name, "consul", "lock", "-n", str(limit), name, child)
    with contextlib.ExitStack() as stack:
        holders = [stack.enter_context(contender(number)) for number in range(limit)]
        wait_lines(name, *["start"] * limit)
        waiter = stack.enter_context(contender(limit))
        check("timeout" in consul("lock", "-n", str(limit), "-timeout=1s", name, "true", code=1).lower(), "no timeout")
        Path(name + ".0").touch()
        wait_lines(name, *["start"] * limit, "end", "start")
        for number in range(limit + 1):
            Path("%s.%d" % (name, number)).touch()
        same([process.wait(PATIENCE_S) for process in (*holders, waiter)], [0] * (limit + 1))


def lose_lock(sandbox: Sandbox, name: str) -> None:
    """The command stops its child when an operator deletes the lock."""
    child = "echo start >%s; exec sleep 120" % name
    with process_group(sandbox, name, "consul", "lock", "-verbose", name, child) as holder:
        wait_lines(name, "start")
        consul("kv", "delete", name + "/.lock")
        holder.wait(PATIENCE_S)
        check("Lock lost" in text_of(name + ".log"), text_of(name + ".log"))


def use_consul_command(sandbox: Sandbox, server: str) -> None:
    use_kv_command()
    use_watch_command(sandbox, server + "-key", "-type=key", "-key=%s-key/key" % server)
    use_watch_command(sandbox, server + "-prefix", "-type=keyprefix", "-prefix=%s-prefix/" % server)
    use_lock_command(sandbox, server + "-lock", 1)
    use_lock_command(sandbox, server + "-semaphore", 2)
    lose_lock(sandbox, server + "-lost")


def use_ansible(address: str) -> None:
    """The module reports a change only if it has made one."""
    def is_changed(arguments: str) -> bool:
        arguments += " key=ansible/a host=%s port=%s" % tuple(address.split(":"))
        done = execute("ansible", "localhost", "-m", "community.general.consul_kv", "-a", arguments, code=0,
                       stdin=subprocess.DEVNULL, env=dict(os.environ, LC_ALL="C.UTF-8"))
        return "| CHANGED" in done.stdout
    same([is_changed("value=one"), is_changed("value=one"), is_changed("value=two cas=0")], [True, False, False])
    same(consul("kv", "get", "ansible/a"), "one\n")
    same([is_changed("state=absent"), is_changed("state=absent")], [True, False])


def tofu(*words: str, code: int = 0) -> str:
    done = execute("tofu", *words, code=code, timeout=300, stdin=subprocess.DEVNULL)
    return str(done.stdout if code == 0 else done.stderr)


def init_tofu(address: str) -> None:
    Path("main.tf").write_text(sample("terraform", address) + RESOURCES)
    tofu("init", "-reconfigure")


@contextlib.contextmanager
def held_apply(sandbox: Sandbox) -> Iterator[tuple["subprocess.Popen[bytes]", str]]:
    """Starts to apply new content. Yields the process, and the id of its lock as another process is told it."""
    Path("content").write_text(os.urandom(600000).hex())
    Path("applying").unlink(missing_ok=True)
    Path("hold").touch()
    with process_group(sandbox, "apply", "tofu", "apply", "-auto-approve", "-no-color") as apply:
        wait_for("the provisioner", lambda: os.path.exists("applying") or apply.poll() is not None, seconds=120)
        check(apply.poll() is None, "apply has exited: " + text_of("apply.log")[-2000:])
        refusal = tofu("plan", "-no-color", code=1)
        lock = re.search(r"Error acquiring the state lock.*ID: +(\S+)", refusal, re.S)
        check(lock, "the state is not locked: " + refusal)
        yield apply, lock[1]


def use_tofu(sandbox: Sandbox) -> None:
    with held_apply(sandbox) as (_, killed_lock):
        pass
    tofu("force-unlock", "-force", killed_lock)
    Path("hold").unlink()
    wait_for("the end of the lock delay", lambda: execute("tofu", "plan").returncode == 0, every=1)

    with held_apply(sandbox) as (apply, _):
        Path("hold").unlink()
        check(apply.wait(120) == 0, "apply failed: " + text_of("apply.log")[-2000:])
    state = tofu("state", "pull")
    check(len(state) > 1 << 20 and Path("content").read_text() in state, "the state lacks the content")
    check("chunks" in json.loads(consul("kv", "get", "tofu/state")), "the state was not split")

    tofu("workspace", "new", "other")
    same(tofu("workspace", "list").split(), ["default", "*", "other"])
    tofu("workspace", "select", "default")
    tofu("workspace", "delete", "other")


class Vault:
    """One server, which is used through its HTTP API."""

    def __init__(self, sandbox: Sandbox, address: str) -> None:
        self.port, cluster_port = tool.free_ports(2)
        self.log, self.token = "vault-%d.log" % self.port, ""
        path = Path("vault-%d.hcl" % self.port)
        path.write_text(sample("storage", address) + VAULT_SERVER % {"port": self.port, "cluster_port": cluster_port})
        self.process = sandbox.run(["vault", "server", "-config", path], stdout=self.log, stderr=self.log)
        wait_for("Vault to listen", self.health, every=0.1, seconds=120)

    def call(self, path: str, body: object = None) -> Any:
        """Sends a POST if there is a body, and a GET otherwise."""
        data = None if body is None else json.dumps(body).encode()
        url = "http://127.0.0.1:%d/v1/%s" % (self.port, path)
        request = urllib.request.Request(url, data, {"X-Vault-Token": self.token, "Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=120) as reply:
            return json.loads(reply.read() or "null")

    def health(self) -> int:
        """Returns 200 if the server is active, 429 if it is a standby, and 0 if it does not listen."""
        check(self.process.poll() is None, "Vault has exited: " + text_of(self.log)[-2000:])
        try:
            self.call("sys/health")
            return 200
        except OSError as error:
            return error.code if isinstance(error, urllib.error.HTTPError) else 0

    def wait_active(self) -> None:
        wait_for("Vault to be active (%s)" % self.log, lambda: self.health() == 200, every=0.1, seconds=180)

    def unseal(self, secrets: dict[str, Any]) -> "Vault":
        self.token = secrets["root_token"]
        same(self.call("sys/unseal", {"key": secrets["keys"][0]})["sealed"], False)
        return self


def fail_over(sandbox: Sandbox, first: Vault, address: str, secrets: dict[str, Any]) -> None:
    """A standby takes over from a killed server. It stores its address in a secret, and stops."""
    standby = Vault(sandbox, address).unseal(secrets)
    wait_for("the standby to find the leader",
             lambda: standby.call("sys/leader")["leader_address"].endswith(":%d" % first.port), every=0.1)
    standby.call("secret/forwarded", {"address": address})
    must_stay(20, lambda: (first.health(), standby.health()) == (200, 429), "the lock moved although it was renewed")
    first.process.kill()
    standby.wait_active()
    same(standby.call("secret/forwarded")["data"], {"address": address})
    standby.call("secret/last", {"address": address})
    same(standby.call("secret/?list=true")["data"]["keys"], ["forwarded", "last"])
    standby.process.terminate()
    same(standby.process.wait(PATIENCE_S), 0)


@long_only
def test_the_scenarios_of_the_python_and_node_clients_pass_against_consul(sandbox: Sandbox) -> None:
    port = int(start_consul(sandbox).rpartition(":")[2])
    run_python_client(port)
    run_node_client(port)


@long_only
def test_the_consul_command_reads_watches_and_locks_after_a_move(sandbox: Sandbox) -> None:
    start_consul(sandbox)
    use_consul_command(sandbox, "consul")
    Path("bytes").write_bytes(bytes(range(256)))
    for words in (["folder/"], ["empty"], ["-flags=%d" % (2**64 - 1), "ü b+%?", "@bytes"]):
        consul("kv", "put", *words)
    with moved(sandbox):
        use_consul_command(sandbox, "gateway")


@long_only
def test_ansible_sets_keys_after_a_move(sandbox: Sandbox) -> None:
    use_ansible(start_consul(sandbox))
    with moved(sandbox):
        use_ansible(GATEWAY)


@long_only
def test_opentofu_locks_and_splits_its_state_after_a_move(sandbox: Sandbox) -> None:
    init_tofu(start_consul(sandbox))
    use_tofu(sandbox)
    digest = tofu("output", "digest")
    with moved(sandbox):
        init_tofu(GATEWAY)
        same(tofu("output", "digest"), digest)
        tofu("plan", "-detailed-exitcode")  # 0 only if nothing would change
        use_tofu(sandbox)


@long_only
def test_a_standby_of_vault_takes_over_after_a_move(sandbox: Sandbox) -> None:
    address = start_consul(sandbox)
    vault = Vault(sandbox, address)
    secrets = vault.call("sys/init", {"secret_shares": 1, "secret_threshold": 1})
    vault.unseal(secrets).wait_active()
    vault.call("sys/mounts/secret", {"type": "kv"})
    fail_over(sandbox, vault, address, secrets)
    with moved(sandbox):
        vault = Vault(sandbox, GATEWAY)
        vault.unseal(secrets).wait_active()
        same(vault.call("secret/last")["data"], {"address": address})
        fail_over(sandbox, vault, GATEWAY, secrets)
