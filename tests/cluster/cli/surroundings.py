"""What others do to a node: they start it in odd ways, signal its processes, and remove its sockets."""
import fcntl
import os
import shutil
import signal
import subprocess
import termios

from kit.commands import CHANGEAGENTD
from kit.harness import (PATIENCE_S, check, log_of, must_stay, put_until_done, status, tool, wait_for, wait_leader,
                         wait_up)
from kit.nodes import cluster_and_leader


def launch(sandbox, node, inherit, **more):
    """Starts the node; `inherit` runs in the new process, just before the program."""
    with open(node.log, "ab") as log:
        more = dict({"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}, **more)
        return sandbox.run([CHANGEAGENTD, "--config", node.config], preexec_fn=inherit, **more)


def kill_child(node, name):
    """Kills a process of the node, and returns when another one has taken its place."""
    victim = node.processes()[name]
    tool.send_signal(victim, signal.SIGKILL)
    wait_for("another %s" % name, lambda: node.processes().get(name, victim) != victim)
    wait_up(node)


def must_serve(node, process):
    """A child can die, the node still answers, and it ends in good order."""
    wait_up(node)
    for name in ("api", "storage"):
        kill_child(node, name)
    wait_leader([node])
    put_until_done(node.places()["api"], "hello")
    process.send_signal(signal.SIGTERM)
    check(process.wait(timeout=PATIENCE_S) == 0, "it ended with code %d" % process.returncode)


def test_a_process_comes_back_when_nobody_reads_the_log_any_more(sandbox):
    node = sandbox.cluster(1, start=False).nodes[0]
    reader, writer = os.pipe()
    process = launch(sandbox, node, None, stdout=writer, stderr=writer)
    os.close(writer)
    os.close(reader)
    must_serve(node, process)


def test_a_node_does_not_start_with_an_old_sqlite(sandbox):
    """The loader may find another library than the build did."""
    node, library = sandbox.cluster(1, start=False).nodes[0], os.path.join(sandbox.dir, "old.so")
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-", "-o", library], check=True,
                   input=b"int sqlite3_libversion_number(void) { return 3036000; }")
    process = launch(sandbox, node, None, env=dict(os.environ, LD_PRELOAD=library))
    wait_for("the exit", lambda: process.poll() is not None)
    check(process.returncode == 100 and "SQLite 3.37 or later" in log_of(node), log_of(node))


def test_a_node_starts_with_sigchld_ignored(sandbox):
    node = sandbox.cluster(1, start=False).nodes[0]
    process = launch(sandbox, node, lambda: signal.signal(signal.SIGCHLD, signal.SIG_IGN))
    must_serve(node, process)


def test_a_node_starts_without_stdin_stdout_and_stderr(sandbox):
    node = sandbox.cluster(1, start=False).nodes[0]
    process = launch(sandbox, node, lambda: os.closerange(0, 3))
    wait_up(node)
    for name, one in node.processes().items():
        for number in range(3):
            target = os.readlink("/proc/%d/fd/%d" % (one["pid"], number))
            check(target == "/dev/null", "descriptor %d of %s is %s" % (number, name, target))
    must_serve(node, process)


def test_a_signal_to_all_processes_stops_the_node_in_order(sandbox):
    cluster, leader = cluster_and_leader(sandbox)
    processes = leader.processes()
    for name in tool.CHILDREN + ("supervisor",):  # as systemd does it, unless its unit says otherwise
        tool.send_signal(processes[name], signal.SIGTERM)
    wait_for("the end of all", lambda: not any(map(tool.lives, processes.values())))
    said = log_of(leader)
    check("event=handed_over" in said, "it ended without a hand-over: %s" % said[-2000:])
    check("event=child_died" not in said and "event=child_killed" not in said, "a process was lost: %s" % said[-2000:])


def take_terminal(terminal, nohup):
    os.setsid()
    fcntl.ioctl(terminal, termios.TIOCSCTTY, 0)
    signal.signal(signal.SIGHUP, signal.SIG_IGN if nohup else signal.SIG_DFL)  # these tests may run under nohup


def must_go_on(node):
    """Whatever log rotation sends, and to whom."""
    processes = node.processes()
    for number in (signal.SIGHUP, signal.SIGUSR1):
        for process in processes.values():
            tool.send_signal(process, number)
    must_stay(0.3, lambda: node.processes() == processes, "a process has ended")
    status(node)  # it still replies


def test_sighup_ends_only_a_node_whose_terminal_was_closed(sandbox):
    node = sandbox.cluster(1, start=False).nodes[0]
    for nohup in (False, True):
        master, slave = os.openpty()
        process = launch(sandbox, node, lambda: take_terminal(slave, nohup), pass_fds=[slave])
        os.close(slave)
        wait_up(node)
        os.close(master)
        if not nohup:
            check(process.wait(timeout=PATIENCE_S) == 0, "it ended with code %d" % process.returncode)
    must_go_on(node)
    process.send_signal(signal.SIGTERM)
    check(process.wait(timeout=PATIENCE_S) == 0, "it ended with code %d" % process.returncode)
    launch(sandbox, node, os.setsid)
    wait_up(node)
    must_go_on(node)


def test_removed_sockets_are_made_anew(sandbox):
    """A cleaner of /tmp takes them, where the path of the data directory is too long for a socket."""
    cluster = sandbox.cluster(1, start=False)
    node = cluster.nodes[0]
    node.data = os.path.join(node.dir, "d" * 100)
    cluster.write_config(node, [])
    node.start()
    wait_leader([node])
    run_dir = node.recorded()["run_dir"]
    check(run_dir.startswith("/tmp/changeagent-"), run_dir)
    for name in ("api", "storage"):
        names = sorted(os.listdir(run_dir))
        shutil.rmtree(run_dir)
        kill_child(node, name)
        wait_for("the sockets", lambda: os.path.exists(run_dir) and sorted(os.listdir(run_dir)) == names)
        wait_leader([node])
        put_until_done(node.places()["api"], "hello")
    node.stop()
    shutil.rmtree(run_dir)
