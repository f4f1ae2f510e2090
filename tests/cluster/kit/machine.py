"""What a test needs of the machine. A test that lacks it is skipped, with the reason."""
import contextlib
import ctypes
import os
import shutil

from kit.commands import output_of
from kit.harness import Skipped, check

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
libc = ctypes.CDLL(None)
_outer_network = None  # a descriptor of the machine's network, once this test has left it


def leave_network():
    """Gives this test a network that has only loopback, if the machine allows it. Then no socket of another test can
    reach it, not even a closed one that still retransmits."""
    global _outer_network
    outer = os.open("/proc/self/ns/net", os.O_RDONLY)
    if shutil.which("ip") and libc.unshare(CLONE_NEWNET) == 0:
        _outer_network = outer
        output_of("ip", "link", "set", "lo", "up")


@contextlib.contextmanager
def outer_network():
    """Programs that are started in this block have the machine's network, as they need to install packages."""
    def enter(network):
        check(_outer_network is None or libc.setns(network, CLONE_NEWNET) == 0, "the network cannot be entered")
    with open("/proc/thread-self/ns/net") as own:
        enter(_outer_network)
        try:
            yield
        finally:
            enter(own.fileno())


def isolate():
    """Gives this test its own mounts, and a network that has only loopback."""
    if libc.unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
        raise Skipped("only root creates namespaces")
    output_of("mount", "--make-rprivate", "/")
    output_of("ip", "link", "set", "lo", "up")


def need_program(name):
    """Returns the path of the program."""
    path = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    if path is None:
        raise Skipped("%s is not installed" % name)
    return path
