#!/usr/bin/python3
"""python_test.py: what only the Python library has: threads, fork(), Ctrl-C and objects that nobody needs any more,
where no node listens, so that all calls wait; and put_each."""
import asyncio
import os
import signal
import sys
import tempfile
import threading
import time

sys.dont_write_bytecode = True
HERE = os.path.dirname(os.path.realpath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "..", "client", "python"))
sys.path.insert(0, os.path.join(HERE, "..", "cluster"))
import changeagent  # noqa: E402
from kit import harness  # noqa: E402


def state():
    return threading.active_count(), len(os.listdir("/proc/self/fd"))


def close_while_threads_wait(endpoint):
    """Each of them ends, and nothing is left."""
    ended = []

    def put(client):
        try:
            client.put("x")
        except changeagent.TimedOut as error:
            ended.append(error.name)

    def follow(client):
        ended.append([change.id for change in client.follow(now=True)])

    before = state()
    for _ in range(20):
        client = changeagent.Client(endpoint)
        threads = [threading.Thread(target=call, args=(client,), daemon=True) for call in (put, follow) * 3]
        for thread in threads:
            thread.start()
        time.sleep(0.01)
        client.close()
        for thread in threads:
            thread.join(20)  # a call would time out after 30 s
            assert not thread.is_alive(), "a thread still waits"
    assert state() == before, (before, state())
    assert ended.count([]) == 60 and ended.count("E_CLOSED") == 60, ended


def interrupt_a_call(endpoint):
    with changeagent.Client(endpoint) as client, client.follow() as follower:
        for call in (client.head, follower.next):
            threading.Timer(0.05, os.kill, (os.getpid(), signal.SIGINT)).start()
            try:
                call()
                raise AssertionError("it returned")
            except KeyboardInterrupt:
                pass
        assert follower.next(0.01) is None


def refuse_after_fork(endpoint):
    with changeagent.Client(endpoint) as client:
        child = os.fork()
        if child == 0:
            try:
                client.put("x")
            except changeagent.UsageError:
                os._exit(0)
            os._exit(1)
        assert os.waitpid(child, 0)[1] == 0, "the child could use the client"


def end_dropped_followers(endpoint):
    """Nobody closes them: a `for` ends with `break`, and a task is cancelled."""
    with changeagent.Client(endpoint) as client:
        for _ in range(20):
            assert client.follow().next(0.001) is None
        assert client._engine.under_way() <= 2, "requests are left"

    async def read(client):
        async for _ in client.follow():
            pass

    async def cancel_readers():
        async with changeagent.AsyncClient(endpoint) as client:
            for _ in range(20):
                task = asyncio.ensure_future(read(client))
                await asyncio.sleep(0.001)
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)
            assert client._engine.under_way() <= 2, "requests are left"
    asyncio.run(cancel_readers())


def put_each_from_a_slow_source(endpoint):
    """Replies that arrive while the source takes its time count, also behind the time-out of their puts."""
    def changes():
        for number in range(3):
            yield changeagent.Change(str(number))
            harness.wait_for("the put", lambda: harness.ask(endpoint, "head").get("id") == first + number + 1)
            time.sleep(0.6)

    with changeagent.Client(endpoint) as client:
        first = client.put("first").id
    with changeagent.Client(endpoint, timeout=0.5) as client:
        client.new_write()
        assert [result.id - first for result in client.put_each(changes())] == [1, 2, 3]


def put_each_of_a_list(endpoint):
    """Each result is that of its change, and no more are under way than allowed."""
    with changeagent.Client(endpoint) as client:
        for under_way in (1, 7, 64):
            ids = []
            for result in client.put_each([changeagent.Change(str(number)) for number in range(100)], under_way):
                assert client._engine.under_way() <= under_way
                ids.append(result.id)
            assert [client.get(id).text() for id in ids] == [str(number) for number in range(100)]


def main():
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background jobs ignore Ctrl-C
    with tempfile.TemporaryDirectory() as folder:
        for test in (close_while_threads_wait, interrupt_a_call, refuse_after_fork, end_dropped_followers):
            test("ipc://%s/nobody" % folder)
    sandbox = harness.Sandbox("python", False)
    try:
        endpoint = sandbox.cluster(1).nodes[0].places()["api"]
        put_each_from_a_slow_source(endpoint)
        put_each_of_a_list(endpoint)
    finally:
        sandbox.close(False)


if __name__ == "__main__":
    main()
