"""How the Python library connects: credentials, host names, TCP forwarders, and after a long idle time."""
import asyncio
import os
import socket
import subprocess
import threading
import time

from kit.commands import CHANGEAGENTD
from kit.credentials import Node
from kit.files import write_file
from kit.harness import Skipped, check, tool, wait_for
from kit.python_library import Server, changeagent, proxy, raised, run_program
import zmq


class Closer:
    """Accepts connections and closes them, as a TCP forwarder does while its node is down."""

    def __init__(self):
        self.port, self.count = tool.free_ports(1)[0], 0
        self.api = "tcp://127.0.0.1:%d" % self.port
        self._listener = socket.create_server(("127.0.0.1", self.port))
        self._thread = threading.Thread(target=self._accept, daemon=True)
        self._thread.start()

    def _accept(self):
        try:
            while True:
                self._listener.accept()[0].close()
                self.count += 1
        except OSError:
            pass

    def close(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._listener.close()


def test_python_client_with_keys_waits_for_a_node_behind_a_forwarder(sandbox):
    node, closer = Node(sandbox), Closer()

    def forward_later():
        wait_for("failed handshakes", lambda: closer.count >= 25)
        closer.close()
        proxy.Relay(node.api, closer.port, 0, 0)

    threading.Thread(target=forward_later, daemon=True).start()
    with changeagent.Client(closer.api, credentials=node.authority.file("operator")) as client:
        check(client.put("x").id == 1, "put")
    public, secret = (key.decode() for key in zmq.curve_keypair())
    with changeagent.Client(closer.api, server_key=public, public_key=public, secret_key=secret) as client:
        check(raised(changeagent.Refused, client.head).name == "E_DENIED", "a wrong key of the cluster")


def test_python_client_closes_after_thousands_of_failed_handshakes(sandbox):
    run_program("""
        import socket, zmq
        connect, listener = zmq.Socket.connect, socket.create_server(("127.0.0.1", 0))

        def connect_often(self, endpoint):  # at the usual rate the monitor takes minutes to fill
            self.reconnect_ivl, self.reconnect_ivl_max = 1, 0
            return connect(self, endpoint)

        zmq.Socket.connect = connect_often
        key, secret = (key.decode() for key in zmq.curve_keypair())
        with changeagent.Client("tcp://127.0.0.1:%d" % listener.getsockname()[1], server_key=key, public_key=key,
                                secret_key=secret):
            try:
                for count in range(2100):
                    listener.settimeout(None if count < 900 else 0.3)  # libzmq stops when the monitor is full
                    listener.accept()[0].close()
            except socket.timeout:
                pass
        """, "")


def test_python_client_takes_half_an_event_for_no_failed_handshake(sandbox):
    """Without keys, nothing would read the probe, and its descriptor would keep the client busy."""
    run_program("""
        import zmq
        receive, open_socket, kinds = zmq.Socket.recv_multipart, zmq.Context.socket, []

        def interrupt_once(self, flags):
            zmq.Socket.recv_multipart = receive
            self.recv(flags)
            raise KeyboardInterrupt

        zmq.Socket.recv_multipart = interrupt_once
        zmq.Context.socket = lambda self, kind: kinds.append(kind) or open_socket(self, kind)
        with changeagent.Client(api) as client:
            try:
                client.head()
                sys.exit("it was not interrupted")
            except KeyboardInterrupt:
                client.head()
        assert zmq.DEALER in kinds and zmq.STREAM not in kinds, kinds
        """, Server(sandbox).api)


def test_python_client_reads_credentials_from_the_environment(sandbox):
    node = Node(sandbox)
    os.environ.update(CHANGEAGENT_CREDENTIALS=node.authority.file("operator"), CHANGEAGENT_ENDPOINTS=node.api)
    check(changeagent.Client().put("x").id == 1, "the blocking client")
    check(asyncio.run(changeagent.AsyncClient().put("x")).id == 2, "the asyncio client")


def test_python_client_reaches_names_of_either_address_family(sandbox):
    if subprocess.run(["unshare", "--net", "--mount", "true"], capture_output=True, check=False).returncode != 0:
        raise Skipped("this machine gives no network of its own")
    for name, text in (("hosts", "::1 six _db both\n127.0.0.1 both\n"), ("node.zpl", (
            'node\n    data = "%s/data"\napi\n    plain = "yes"\n    listen = "tcp://[::1]:7600"\n'
            '    stream = "tcp://[::]:7601"\n' % sandbox.dir))):
        write_file(os.path.join(sandbox.dir, name), text)
    inside = 'ip link set lo up && mount --bind "$0/hosts" /etc/hosts && exec "$@"'
    _, log = run_program("""
        import asyncio, subprocess
        node = subprocess.Popen(sys.argv[2:], stderr=subprocess.DEVNULL)
        try:
            changeagent.Client(api).head()
            for name in ("six", "_db", "both"):
                with changeagent.Client("tcp://%s:7600" % name) as client:
                    follower = client.follow(since=client.put("past").id - 1)
                    assert follower.next(60).text() == "past" and follower.next(0.1) is None
                    client.put("live")
                    assert follower.next(60).text() == "live"
            asyncio.run(changeagent.AsyncClient("tcp://six:7600").head())
        finally:
            node.terminate()
            node.wait()
        """, "tcp://[::1]:7600", CHANGEAGENTD, "--config", os.path.join(sandbox.dir, "node.zpl"),
                         before=["unshare", "--net", "--mount", "--pid", "--fork", "sh", "-c", inside, sandbox.dir])
    check("polls" not in log, log)
    for endpoint in ("tcp://*:7600", "tcp://-db:7600", "tcp://größe:7600", "ipc://" + "ü" * 100):
        raised(changeagent.UsageError, changeagent.Client, endpoint)


def test_python_client_refreshes_born_after_an_idle_time(sandbox):
    server = Server(sandbox)
    front = server.proxy()
    with changeagent.Client(front.api) as writer, changeagent.Client(front.api) as namer:
        writer.put("x")
        namer.new_write()
        time.sleep(5.1)  # the idle time
        with changeagent.Client(server.api) as other:
            ts = other.put("x").ts
        check(namer.new_write().born >= ts, "new_write has an old born")
        results = list(writer.put_each([changeagent.Change("x")] * 100))
        check(all(result.write.born >= ts for result in results), "a put has an old born")
        check([result.id for result in results] == list(range(3, 103)), "the puts are out of order")


def test_python_client_repeats_a_write_whose_born_has_expired(sandbox):
    server = Server(sandbox)
    front = server.proxy()
    with changeagent.Client(front.api) as client:
        expired = {"on": "put", "count": 1, "do": "refuse", "fields": {
            "error": "E_OUTCOME_EXPIRED", "outcome": "open", "born": client.put("x").ts + 1}}
        front.faults = proxy.Faults([expired])
        check(client.put("x").write.born == expired["fields"]["born"], "the born of the second attempt")
        expired["fields"]["born"] += 10 ** 12
        front.faults = proxy.Faults([expired])
        raised(changeagent.OutcomeOpen, client.put, "named", write=client.new_write())
        expired["fields"]["born"] += 1
        front.faults = proxy.Faults([{"on": "put", "count": 1, "do": "drop"}, expired])
        raised(changeagent.OutcomeOpen, client.put, "sent twice")
