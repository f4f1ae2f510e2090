"""The networks of the tests: a link whose bytes are counted must carry nothing from an earlier test."""
import socket
import sys

from kit.commands import execute
from kit.harness import Sandbox, check, wait_for
from kit.slow_link import SlowLink

CONNECT = "import socket, sys; socket.create_connection((sys.argv[1], sys.argv[2])).recv(1)"


def test_a_new_link_avoids_an_address_to_which_a_closed_socket_still_sends(sandbox: Sandbox) -> None:
    earlier = SlowLink(sandbox)
    with socket.create_server((earlier.near, 0)) as server:
        sandbox.run(earlier.command(sys.executable, "-c", CONNECT, earlier.near, str(server.getsockname()[1])))
        with server.accept()[0] as connection:
            earlier.set(loss=1)
            connection.sendall(b"never acknowledged")
    earlier.sites.close()
    wait_for("the address to be free", lambda: not execute("ip", "-o", "address", "show", "to", earlier.near).stdout)
    check(SlowLink(sandbox).far != earlier.far, "the kernel would retransmit into the new link")
