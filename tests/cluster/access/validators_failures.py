"""Validators in bursts, behind TLS and DNS, and what writers are told when they reject or fail."""
import os
import select
import shutil
import socket
import subprocess
import sys
import threading

import msgpack
from kit.changes import Connection, changes_of, deletion, keyed
from kit.commands import CHANGEAGENT, CHANGEAGENTD, check_exit, make_certificate, output_of
from kit.files import write_file
from kit.gateway import Gateway
from kit.harness import (PATIENCE_S, TESTS, alone_when_long, check, has_long_form, log_of, put_map, run_tool, tool,
                         wait_for, wait_leader)
from kit.machine import isolate, libc, need_program
from kit.manual import blocks
from kit.nodes import leader_and_others, wait_level
from kit.validators import StatusValidator, priced_change, schema_example, validate

IN_CLOSE_NOWRITE, IN_OPEN, INOTIFY_EVENT_SIZE = 0x10, 0x20, 16


def certificate_for(sandbox, name):
    path = os.path.join(sandbox.dir, name + ".pem")
    make_certificate(path, path + ".key", name)
    return path


def make_system_ca(sandbox):
    """Isolates the test, and returns a certificate that is the only CA of its system."""
    isolate()
    certificate, folder = certificate_for(sandbox, "public"), os.path.join(sandbox.dir, "certs")
    os.mkdir(folder)
    for name in "ca-certificates.crt", output_of("openssl", "x509", "-hash", "-noout", "-in",
                                                 certificate).strip() + ".0":
        shutil.copy(certificate, os.path.join(folder, name))
    output_of("mount", "--bind", folder, "/etc/ssl/certs")
    return certificate


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@has_long_form
@alone_when_long
def test_the_validators_of_the_manual_survive_bursts_and_any_data(sandbox):
    node, _ = leader_and_others(sandbox, 1)
    writer = Connection(node)
    for tag, example in ("plain", blocks("docs/validators.md",
                                         "python")[0]), ("schema",
                                                         schema_example(*blocks("docs/validators.md", "python"))):
        port = tool.free_ports(1)[0]
        sandbox.run([sys.executable, "-c", example.replace("9000", str(port))], stderr=subprocess.DEVNULL)
        wait_for("the example", lambda port=port: is_listening(port))
        validate(node, writer, tag, "http://127.0.0.1:%d/" % port, on_failure=1)
        backlog = int(output_of("ss", "-Hltn", "sport = :%d" % port).split()[2])
        check(backlog >= 64, "%s: the listen backlog is %d" % (tag, backlog))
        for number in [writer.send(priced_change(tag)) for _ in range(sandbox.times(130, 900))]:
            reply = writer.reply(number)  # on a slow machine, the end of the burst waits too long for its turn
            check(reply["verb"] == "put_done" or (reply["error"] == "E_BUSY" and writer.write(priced_change(tag))),
                  repr(reply))
        writer.write(deletion("k", tags=[tag]))
        check(not any(row.get("unchecked") for row in changes_of(node)), "%s: puts passed unchecked" % tag)
        for data in b"", b"text", b"\xff", b"null", b"[1]", b"{}", b'{"eur": "1"}', b'{"eur": true}':
            reply = writer.ask(priced_change(tag, data))
            check(reply.get("error") == "E_REJECTED", "%s, %r: %r" % (tag, data, reply))


def test_a_validator_that_fails_is_reported_with_the_reason(sandbox):
    node, _ = leader_and_others(sandbox, 1)
    writer, denying, silent = Connection(node), StatusValidator(), StatusValidator()
    listed = run_tool(node, "validator", "set", "new", "--url", denying.url, "--tag", "new")[1]
    check(denying.url in listed and " down " not in listed, "a new validator: %s" % listed)
    denying.status = 401
    silent.gate.clear()
    for tag, url, fields, reason in (
            ("denying", denying.url, {}, "HTTP status 401"),
            ("silent", silent.url, {"timeout_ms": 50}, "timeout"),
            ("untrusted", StatusValidator(certificate_for(sandbox, "own")).url, {}, "certificate is not trusted"),
            ("absent", "http://127.0.0.1:%d/" % tool.free_ports(1)[0], {}, "connect"),
            ("secret", denying.url, {"secret": "missing"}, "secret")):
        validate(node, writer, tag, url, **fields)
        for _ in range(6):  # the last put finds the validator down
            reply = writer.ask(priced_change(tag))
            check(reply.get("error") == "E_VALIDATOR" and reason in reply["detail"].partition(":")[2], "%r" % reply)
            check("127.0.0.1" not in reply["detail"], "the writer is shown the address: %r" % reply)
        for event in "validator_call_failed", "validator_down":
            wait_for("%s of %s" % (event, tag), lambda words=(event, "validator=" + tag, reason): any(
                all(word in line for word in words) for line in log_of(node).splitlines()))
    wait_for("the states", lambda: run_tool(node, "validator", "list")[1].count(" down ") == 5)


def test_the_cas_of_the_system_are_not_read_for_each_request_to_a_validator(sandbox):
    server = StatusValidator(make_system_ca(sandbox))
    node, _ = leader_and_others(sandbox, 1)
    writer, events = Connection(node), libc.inotify_init1(os.O_NONBLOCK)
    libc.inotify_add_watch(events, b"/etc/ssl/certs/ca-certificates.crt", IN_OPEN | IN_CLOSE_NOWRITE)
    validate(node, writer, "a", server.url)
    for _ in range(10):  # the server closes the connection after each reply
        writer.write(priced_change("a"))
    reads = len(os.read(events, 65536)) // INOTIFY_EVENT_SIZE // 2
    check(reads <= 3, "the CAs were read %d times for 10 puts" % reads)


def test_a_ca_of_the_system_is_trusted_although_it_is_not_in_the_bundle(sandbox):
    server = StatusValidator(make_system_ca(sandbox))
    shutil.copy(certificate_for(sandbox, "other"), "/etc/ssl/certs/ca-certificates.crt")  # the test's own mount
    node, _ = leader_and_others(sandbox, 1)
    writer = Connection(node)
    validate(node, writer, "a", server.url)
    reply = writer.ask(priced_change("a"))
    check(reply["verb"] == "put_done", "%r" % reply)


def test_a_validator_is_checked_only_against_ca_file(sandbox):
    public, own = make_system_ca(sandbox), certificate_for(sandbox, "own")
    node = wait_leader(sandbox.cluster(1, {"validator": {"ca_file": own}}).nodes)
    wait_level(node)
    writer = Connection(node)
    validate(node, writer, "own", StatusValidator(own).url)
    writer.write(priced_change("own"))
    validate(node, writer, "public", StatusValidator(public).url)
    reply = writer.ask(priced_change("public"))
    check(reply.get("error") == "E_VALIDATOR", "a CA of the system was trusted: %r" % reply)


def test_the_api_of_kubernetes_is_checked_only_against_the_ca_of_the_account(sandbox):
    public, account = make_system_ca(sandbox), sandbox.dir
    output_of("ip", "address", "add", "10.0.0.1/32", "dev", "lo")
    shutil.copy(certificate_for(sandbox, "own"), os.path.join(account, "ca.crt"))
    for name, text in ("tls.pem",
                       output_of("cat", public + ".key",
                                 public)), ("token",
                                            "t"), ("namespace",
                                                   "default"), ("trouble",
                                                                "403"), ("node.conf",
                                                                         "discovery\n    kubernetes_account = %s\n" %
                                                                         account):
        write_file(os.path.join(account, name), text)
    api = sandbox.run([sys.executable, os.path.join(TESTS, "kit", "kubernetes_api.py"), account,
                       "127.0.0.1", "6443"], stdout=subprocess.PIPE)
    check(api.stdout.readline() == b"ready\n", "the API server did not start")
    command, authority = CHANGEAGENT, os.path.join(account, "ca")
    output_of(command, "authority", "new", authority)
    output_of(command, "authority", "sign", authority, "server", "n1")
    server = sandbox.run(
        [CHANGEAGENTD, "--data", os.path.join(account, "data"), "--credentials",
         os.path.join(authority, "n1.cred"), "--kubernetes", "app=changeagent", "--expect", "n1,n2,n3",
         "--address", "10.0.0.1", "--config", os.path.join(account, "node.conf")], stderr=subprocess.PIPE,
        text=True, env=dict(os.environ, KUBERNETES_SERVICE_HOST="127.0.0.1", KUBERNETES_SERVICE_PORT="6443"))
    log = ""
    for line in server.stderr:
        log += line
        if "kubernetes_failed" in line:
            break
    server.terminate()
    server.communicate()
    check("SSL certificate" in log, "the certificate was not rejected: %s" % log)


def test_a_validator_whose_dns_is_silent_delays_no_other_write(sandbox):
    isolate()
    for name, text in (("resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:1\n"),
                       ("nsswitch.conf", "hosts: files dns\n")):
        output_of("mount", "--bind", write_file(os.path.join(sandbox.dir, name), text), "/etc/" + name)
    node, _ = leader_and_others(sandbox, 1)
    writer = Connection(node)
    with socket.socket(type=socket.SOCK_DGRAM) as dns:
        dns.bind(("127.0.0.1", 53))
        dns.settimeout(PATIENCE_S)
        validate(node, writer, "a", "http://validator.test/", timeout_ms=50)
        number = writer.send(priced_change("a"))
        check(b"validator" in dns.recv(512), "the name was not looked up")
        reply = writer.reply(number)
        check(reply.get("error") == "E_VALIDATOR", "the timeout did not end the request: %r" % reply)
        writer.write(priced_change("other"))


class Firewall(threading.Thread):
    """Forwards connections to a port. After `forget`, the existing ones stay open but carry nothing."""

    def __init__(self, target):
        super().__init__(daemon=True)
        self.listener, self.target = socket.create_server(("127.0.0.1", 0), backlog=256), target
        self.port, self.peers, self.forgotten = self.listener.getsockname()[1], {}, set()
        self.start()

    def forget(self):
        self.forgotten = set(self.peers)

    def run(self):
        while True:
            for line in select.select([self.listener, *self.peers], [], [])[0]:
                if line is self.listener:
                    near, far = line.accept()[0], socket.create_connection(("127.0.0.1", self.target))
                    self.peers.update({near: far, far: near})
                    continue
                try:
                    data = line.recv(65536)
                    if line not in self.forgotten:
                        self.peers.get(line, line).sendall(data)
                except OSError:
                    data = b""
                if not data:
                    self.peers.pop(line)


def test_a_validator_recovers_when_a_firewall_drops_its_connections(sandbox):
    nginx = need_program("nginx")
    certificate, port = certificate_for(sandbox, "own"), tool.free_ports(1)[0]
    folders = "".join("%s_temp_path .; " % name for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    config = write_file(os.path.join(sandbox.dir, "nginx.conf"), """
        daemon off; master_process off; pid nginx.pid; events {}
        http { access_log off; %s server {
            listen 127.0.0.1:%d ssl http2; ssl_certificate %s; ssl_certificate_key %s.key; return 204; } }
        """ % (folders, port, certificate, certificate))
    sandbox.run([nginx, "-p", sandbox.dir, "-e", "nginx.log", "-c", config])
    wait_for("nginx", lambda: is_listening(port))
    node = wait_leader(sandbox.cluster(1, {"validator": {"ca_file": certificate}}).nodes)
    wait_level(node)
    writer, firewall = Connection(node), Firewall(port)
    validate(node, writer, "a", "https://127.0.0.1:%d/" % firewall.port, timeout_ms=300)

    def accepts_several():
        return all(writer.ask(priced_change("a"))["verb"] == "put_done" for _ in range(10))
    wait_for("the validator", accepts_several)
    firewall.forget()
    wait_for("the validator to recover", accepts_several, every=0.1)


def test_a_validator_gets_a_secret_that_was_replaced(sandbox):
    path = os.path.join(sandbox.dir, "token")
    os.chmod(write_file(path, "first\n"), 0o600)
    node = wait_leader(sandbox.cluster(1, {"validator": {"secret": "token " + path}}).nodes)
    wait_level(node)
    writer, server = Connection(node), StatusValidator()
    validate(node, writer, "a", server.url, secret="token")

    def sent():
        writer.write(priced_change("a"))
        return server.authorization
    write_file(path, "")
    wait_for("a warning", lambda: "validator_secret_unreadable" in log_of(node))
    check(sent() == "Bearer first", "an empty file has replaced the secret")
    write_file(path, "second\n")
    wait_for("the new secret", lambda: sent() == "Bearer second", every=0.1)


def test_a_rejected_put_is_not_mistaken_for_an_earlier_one_of_the_same_name(sandbox):
    node, _ = leader_and_others(sandbox, 1)
    writer, server, txid = Connection(node), StatusValidator(), os.urandom(16)
    first = writer.write(priced_change("a"), txid=txid)
    server.status = 422
    validate(node, writer, "a", server.url)
    reply = writer.ask(priced_change("a", b"other"), txid=txid)
    check(reply.get("error") == "E_TXID_REUSED", "other changes under the same name: %r" % reply)
    check(writer.write(priced_change("a"), txid=txid) == first, "a retry does not get the first result")


def test_a_put_does_not_get_the_error_of_a_concurrent_one_of_the_same_name(sandbox):
    leader, followers = leader_and_others(sandbox, 3)
    writer, server = Connection(leader), StatusValidator()
    server.status = 422
    validate(leader, writer, "a", server.url)

    def held_put(txid):
        asked = server.asked
        server.gate.clear()
        number = writer.send(priced_change("a"), txid=txid)
        wait_for("a request to the validator", lambda: server.asked > asked)
        return number
    txid = os.urandom(16)
    held, other = held_put(txid), writer.send(priced_change("b"), txid=txid)
    writer.ask({"no such field": 1})  # the node has read both
    server.gate.set()
    check(writer.reply(held).get("error") == "E_REJECTED", "the validator did not reject the put")
    reply = writer.reply(other)
    check(reply.get("retryable"), "a put that no validator saw: %r" % reply)

    txid = os.urandom(16)
    held = held_put(txid)
    reply = Connection(followers[0]).ask(priced_change("b"), txid=txid, expect=[{"key": "k", "id": 99}])
    check(reply.get("error") == "E_PRECONDITION", "%r" % reply)
    reply = writer.reply(held)
    check(reply.get("error") == "E_TXID_REUSED", "a put without a condition: %r" % reply)


def test_a_put_that_was_proposed_to_two_leaders_is_given_the_reason(sandbox):
    leader, followers = leader_and_others(sandbox, 3)
    writer, server, txid = Connection(followers[0]), StatusValidator(), os.urandom(16)
    server.status = 422
    validate(leader, writer, "a", server.url)
    server.gate.clear()
    first = writer.send(priced_change("a"), txid=txid)
    wait_for("a request of the first leader", lambda: server.asked == 1)
    leader.kill()
    server.gate.set()
    wait_for("a request of the next leader", lambda: server.asked > 1 or writer.socket.poll(0))
    put_map(followers[1].places()["api"], {"changes": [priced_change("a")]}, txid=txid, attempt=2, settle=True)
    reply = writer.reply(first)
    check(reply["retryable"] or "too cheap" in reply["detail"], "%r" % reply)


def test_a_named_put_above_a_limit_is_given_the_reason_and_no_advice_to_retry(sandbox):
    node, _ = leader_and_others(sandbox, 1)
    check(run_tool(node, "cluster", "config", "set", "limits.tags=1")[0] == 0, "the limit was not set")
    name = "%s.%d" % (os.urandom(16).hex(), Connection(node).born)
    error = run_tool(node, "put", "1", "--tag", "a", "--tag", "b", "--write", name)[2]
    check("E_LIMIT" in error and "repeat the put" not in error, error)
    text = Gateway(sandbox, [node]).ask("POST", "/changes", '{"tags": ["a", "b"]}', {
        "Content-Type": "application/json", "Idempotency-Key": "k"})[2]
    check(b"limits.tags" in text and b"send it again" not in text, "%r" % text)


def test_an_import_that_a_validator_rejects_fails_definitely(sandbox):
    node, _ = leader_and_others(sandbox, 1)
    writer, server = Connection(node), StatusValidator()
    server.status = 422
    validate(node, writer, "a", server.url)
    words = "import", write_file(os.path.join(sandbox.dir, "lines"), '{"data": "a"}\n'), "--tag", "a"
    check_exit(node, *words, code=1, says=["validator a: too cheap", "were rejected"])
    server.status = 204
    check(run_tool(node, *words)[0] == 0 and len(changes_of(node, tags=["a"])) == 1, "the import does not resume")


def test_puts_beyond_the_limit_of_validators_may_be_sent_again(sandbox):
    node, _ = leader_and_others(sandbox, 1)
    writer, server = Connection(node), StatusValidator()
    validate(node, writer, "a", server.url)
    server.gate.clear()
    numbers = [writer.send(priced_change("a")) for _ in range(4200)]
    reply = writer.reply(numbers[-1])
    check(reply.get("retryable"), "%r" % reply)


def test_a_put_does_not_overtake_one_of_its_connection_that_waits_for_a_validator(sandbox):
    leader, followers = leader_and_others(sandbox, 3)
    writer, other, server = Connection(followers[0]), Connection(followers[0]), StatusValidator()
    validate(leader, writer, "a", server.url)
    server.gate.clear()
    numbers = [writer.send(change) for change in (priced_change("a"), deletion("k", tags=["b"]), keyed("later", "b"))]
    writer.socket.send_multipart([b"", msgpack.packb({
        "verb": "put", "req": 1000, "txid": os.urandom(16), "born": writer.born, "unordered": True,
        "body": msgpack.packb({"changes": [keyed("unordered")]})})])
    passed = [writer.done(1000), other.write(keyed("other"))]
    server.gate.set()
    ids = passed + [writer.done(number) for number in numbers]
    check(ids == sorted(ids), "the order is %r" % ids)


def test_a_condition_on_a_path_is_rejected(sandbox):
    node, _ = leader_and_others(sandbox, 1)
    writer = Connection(node)
    writer.write(keyed("k", "p/1"))
    reply = writer.ask(keyed("k"), expect=[{"key": "absent", "id": 0}, {"tag": "p/*", "id": 0}])
    check(reply.get("error") == "E_BAD_REQUEST" and "path" in reply["detail"], "%r" % reply)
    code, _, error = run_tool(node, "put", "1", "--if-tag", "p/*=0")
    check(code != 0 and "path" in error, error)
    writer.write(keyed("k"), expect=[{"key": "p/*", "id": 0}, {"tag": "p/2", "id": 0}])
