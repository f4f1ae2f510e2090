"""Mirrors in the programs that host them: cron jobs, uWSGI, multiprocessing, and processes without threads."""
import contextlib
import os
import signal
import socket
import subprocess
import sys
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, Iterator

from kit.consumers import consumer_rows
from kit.files import text_of, write_file
from kit.harness import Sandbox, check, wait_for
from kit.machine import need_program
from kit.node_library import run_short_program
from kit.nodes import wait_level
from kit.python_library import LIBRARY, Server, changeagent, run_program

CRON = """
    mirror = changeagent.Client(api).mirror("f/", file=sys.argv[2])
    mirror.wait_ready(int(sys.argv[3]) / 1000)
    print(mirror["f/a"].decode())
    """
ASYNC_CRON = """
    import asyncio
    async def main():
        async with changeagent.AsyncClient(api) as client:
            mirror = client.mirror("f/", file=sys.argv[2])
            await mirror.wait_ready(int(sys.argv[3]) / 1000)
            print(mirror["f/a"].decode())
    asyncio.run(main())
    """
APPLICATION = """
import os, changeagent, uwsgi
flags = changeagent.Client().mirror("f/")
flags.wait_ready(60)
first = flags["f/a"]
if os.environ["REPLACES_HOOK"]:
    uwsgi.post_fork_hook = lambda: None
def application(environ, start_response):
    start_response("200 OK", [])
    return [b"%d %s %s" % (os.getpid(), flags["f/a"], str(flags.error).encode())]
"""


def check_cron_job(sandbox: Sandbox, job: Callable[[str, str, str], list[str]]) -> None:
    server, path = Server(sandbox), os.path.join(sandbox.dir, "cache")
    near, far = (server.proxy({"on": "watch_page", "do": "delay", "ms": ms}) for ms in (20, 1200))

    def read(api: str, timeout_ms: int = 60000) -> str:
        return job(api, path, str(timeout_ms))[0]

    with changeagent.Client(server.api) as client:
        for value in ("first", "second"):
            client.put(value, key="f/a")
            # On a loaded machine a run may fall back to the file, but then it has updated the file.
            check(read(near.api) == value or read("ipc:///nonexistent", 1) == value, "it does not read " + value)
        client.put("third", key="f/a")
    check(read(far.api) == "second", "it has waited for a slow cluster")
    check(read("ipc:///nonexistent", 1) == "third", "a run that fell back to the file has not updated it")
    check(os.stat(path).st_mode & 0o077 == 0, "other users may read the file")


def test_python_mirror_in_a_cron_job(sandbox: Sandbox) -> None:
    check_cron_job(sandbox, lambda *words: run_program(CRON, *words)[0].split())


def test_python_async_mirror_in_a_cron_job(sandbox: Sandbox) -> None:
    check_cron_job(sandbox, lambda *words: run_program(ASYNC_CRON, *words)[0].split())


def test_node_mirror_in_a_cron_job(sandbox: Sandbox) -> None:
    check_cron_job(sandbox, lambda *words: run_short_program("cron", *words))


@contextlib.contextmanager
def uwsgi(sandbox: Sandbox, api: str, *flags: str, replaces_hook: str = "") -> Iterator[Callable[[str], None]]:
    """Yields a function that waits until both workers answer with a text."""
    write_file(os.path.join(sandbox.dir, "application.py"), APPLICATION)
    log, opener = os.path.join(sandbox.dir, "uwsgi.log"), urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = listener.getsockname()
        process = sandbox.run(
            [need_program("uwsgi_python3"), "--processes", "2", "--http-socket", "fd://%d" % listener.fileno(),
             "--wsgi-file", "application.py", "--disable-logging", "--need-app", *flags], cwd=sandbox.dir,
            pass_fds=[listener.fileno()], stdin=subprocess.DEVNULL, stderr=log, process_group=0,
            env=dict(os.environ, PYTHONPATH=LIBRARY, CHANGEAGENT_ENDPOINTS=api, PYTHONDONTWRITEBYTECODE="1",
                     REPLACES_HOOK=replaces_hook))

    def wait_answers(text: str) -> None:
        workers = set()

        def both_answer() -> bool:
            check(process.poll() is None, text_of(log)[-1500:])
            with contextlib.ExitStack() as idle:  # an idle connection occupies a worker, so the other one answers
                for _ in range(2):
                    with opener.open("http://%s:%d/" % address, timeout=60) as response:
                        pid, answer = response.read().decode().split(" ", 1)
                    workers.update([pid] if text in answer else [])
                    idle.enter_context(socket.create_connection(address))
            return len(workers) == 2
        wait_for("two workers with %r" % text, both_answer)

    try:
        yield wait_answers
    finally:
        os.killpg(process.pid, signal.SIGKILL)


def check_uwsgi_with_defaults(sandbox: Sandbox, server: Server) -> None:
    """The uWSGI of Debian 13 enables threads by default, and that of Debian 12 does not."""
    log = os.path.join(sandbox.dir, "uwsgi.log")
    with uwsgi(sandbox, server.api, "--master") as wait_answers, changeagent.Client(server.api) as client:
        wait_answers("new")
        has_threads = "threads support is disabled" not in text_of(log)
        client.put("newer", key="f/a")
        wait_answers("newer None" if has_threads else "--enable-threads")
    check(("is not updated: uWSGI" in text_of(log)) != has_threads, "the warning is wrong or missing")


def test_python_mirror_under_uwsgi(sandbox: Sandbox) -> None:
    server = Server(sandbox)
    cases = [(["--master"], ""), (["--master"], "yes"), ([], ""), (["--lazy-apps"], "")]
    if sys.version_info < (3, 13):  # with a newer Python, this option crashes the workers of any application
        cases.append((["--master", "--py-call-osafterfork"], ""))
    with changeagent.Client(server.api) as client:
        for flags, replaces_hook in cases:
            client.put("old", key="f/a")
            with uwsgi(sandbox, server.api, "--enable-threads", *flags, replaces_hook=replaces_hook) as wait_answers:
                wait_answers("old None")
                client.put("new", key="f/a")
                wait_answers("new None")
    check_uwsgi_with_defaults(sandbox, server)


def test_python_mirror_in_a_child_works_or_says_why_not(sandbox: Sandbox) -> None:
    run_program("""
        import ctypes, multiprocessing, os, threading
        mirror = changeagent.Client(api).mirror("f/")
        mirror.wait_ready()

        def in_child(function):
            child = multiprocessing.get_context("fork").Process(target=function)
            child.start()
            child.join()
            assert child.exitcode == 0, function

        def follows():
            mirror.wait_for(changeagent.Client(api).put("1", key="f/a").id)
            assert mirror["f/a"] == b"1" and mirror.error is None

        def has_no_thread():
            assert "cannot start a thread" in str(mirror.error), mirror.error

        def refuse(thread):
            raise RuntimeError("can't start new thread")

        in_child(follows)
        threading.Thread.start = refuse
        in_child(has_no_thread)
        mirror.close()  # no other thread may want the interpreter lock during a fork in C
        if ctypes.PyDLL(None).fork() == 0:
            os._exit("fork hooks" not in str(mirror.error))
        assert os.wait()[1] == 0, "a fork without the hooks"
        """, Server(sandbox).api, seconds=60)


def test_named_mirrors_hold_up_a_rollout_until_their_first_callback_returns(sandbox: Sandbox) -> None:
    server, gate = Server(sandbox), threading.Event()
    wait_level(server.node)

    def states() -> list[str]:
        return [row["state"] for row in consumer_rows(server.node, change=1)]

    front = server.proxy({"on": "watch_page", "do": "drop"})  # until the callback is registered
    with changeagent.Client(server.api) as client, changeagent.Client(front.api) as other, ThreadPoolExecutor() as pool:
        client.put("1", key="f/a")
        in_node = pool.submit(run_short_program, "slowListener", server.api, os.path.join(sandbox.dir, "gate"))
        try:
            other.mirror("f/", consumer="python").on_change(lambda keys: gate.wait(60), initial=True)
            front.faults.rules = []
            wait_for("two mirrors that are starting", lambda: states() == ["behind", "behind"])
        finally:
            gate.set()
            write_file(os.path.join(sandbox.dir, "gate"), "")
        in_node.result()
        wait_for("their reports", lambda: states() == ["has", "has"])
