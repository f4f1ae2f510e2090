"""The Python library in programs that do what the manual does not show: they drop clients, fork, handle signals, use
threads and exit without close()."""
import copy
import pickle

from kit.harness import check, has_long_form
from kit.python_library import Server, changeagent, raised, run_program


def test_python_clients_that_are_dropped_release_their_sockets(sandbox):
    run_program("""
        import asyncio, gc, os

        def count():
            return len(os.listdir("/proc/self/fd")), len(os.listdir("/proc/self/task"))

        async def put():
            for _ in range(15):
                await changeagent.AsyncClient(api).put("x")
            assert count()[0] < before[0] + 30, count()

        before = count()
        for _ in range(15):
            changeagent.Client(api).put("x")
            circle = [changeagent.Client(api).follow()]
            circle += [circle, circle[0].next(30)]
        del circle
        gc.collect()
        asyncio.run(put())
        gc.collect()
        assert count()[0] == before[0] and count()[1] <= before[1] + 2, (before, count())
        """, Server(sandbox).api)


def test_python_threads_write_their_own_data_with_pure_msgpack(sandbox):
    run_program("""
        from concurrent.futures import ThreadPoolExecutor
        sys.setswitchinterval(1e-6)

        def write(name):
            changes = [changeagent.Change(name, key=name, tags=[name] * 30)] * 60
            return all(client.get(result.id).text() == name for result in list(client.put_each(changes)))

        with changeagent.Client(api) as client, ThreadPoolExecutor(4) as pool:
            assert all(pool.map(write, "abcd"))
        """, Server(sandbox).api, MSGPACK_PUREPYTHON="1")


def test_python_signal_and_logging_handlers_can_write_and_close(sandbox):
    server = Server(sandbox)
    run_program("""
        import logging, signal, threading
        client, written = changeagent.Client(api), []

        def on_alarm(*unused):
            written.append(client.put("handler").id)
            if len(written) < 40:
                signal.setitimer(signal.ITIMER_REAL, 0.0001 * len(written))

        signal.signal(signal.SIGALRM, on_alarm)
        signal.setitimer(signal.ITIMER_REAL, 0.1)
        assert client.follow().next(10).text() == "handler"
        other = threading.Thread(target=lambda: list(client.follow(["quiet"])))
        other.start()
        while len(written) < 40:
            list(client.put_each([changeagent.Change("main")] * 30))
        assert sum(change.data == b"handler" for change in client.list()) == 40

        class Handler(logging.Handler):
            def emit(self, record):
                client.put(record.getMessage(), key="log")
                client.close()

        logging.getLogger("changeagent").addHandler(Handler())
        first, second = client.follow(consumer="twice"), client.follow(consumer="twice")
        for follower in (first, first, second, second, first):
            follower.next(10)
        second.close()
        first.close()
        other.join()
        client = changeagent.Client(api)
        assert "another process" in client.get(key="log").text()

        signal.signal(signal.SIGALRM, lambda *unused: client.close())
        last = client.head().id
        for change in client.follow(consumer="stopped", since=last - 1):
            signal.setitimer(signal.ITIMER_REAL, 0.05)
        """, server.api)
    with changeagent.Client(server.api) as client:
        check(server.positions()["stopped"] == client.head().id, "%r" % server.positions())


@has_long_form
def test_python_client_survives_an_interrupt_at_any_step(sandbox):
    """Each round raises one function call later, while another thread shares the client."""
    run_program("""
        import threading
        client, left, is_over = changeagent.Client(api, timeout=10), 0, False
        client._engine.patience_ms = 50  # for the replies that an interrupt drops
        client.put("first")
        # A hello that an interrupt drops must be repeated at once.
        changeagent._link.HELLO_MS = changeagent._link.HELLO_MAX_MS = 60000

        def interrupt(frame, event, result):
            global left
            if event in ("call", "c_return") and "changeagent" in frame.f_code.co_filename:
                left -= 1
                if left == 0:
                    raise KeyboardInterrupt

        def write():
            while not is_over:
                client.put("other")

        other = threading.Thread(target=write)
        other.start()
        for calls in range(1, int(sys.argv[2])):
            left = calls % 250
            if calls % 500 > 250:  # as after a timeout, so that the interrupt hits a hello
                with client._session.loop.lock:
                    client._engine._silent(0, 0)
            try:
                sys.setprofile(interrupt)
                client.get(client.put("x").id)
                sys.setprofile(None)
            except KeyboardInterrupt:
                pass
            assert other.is_alive()
        is_over = True
        other.join()
        while client.put("last").id and client._engine.under_way() > 0:  # no request is left behind
            pass
        client.close()
        """, Server(sandbox).api, str(sandbox.times(500, 5000)), seconds=sandbox.times(30, 600))


def test_python_child_process_leaves_the_client_of_its_parent_alone(sandbox):
    run_program("""
        import multiprocessing, os

        def conflict(_):
            changeagent.Client(api).put("x", key="k", expect=changeagent.Expect(key="k", id=999))

        with changeagent.Client(api) as client, client.follow(consumer="c") as follower:
            client.put("one")
            assert follower.next(30).id == 1 and follower.next(0.2) is None
            if os.fork() == 0:
                try:
                    follower.next(0.1)
                except changeagent.UsageError:
                    follower.close()
                    client.close()
                    os._exit(0)
                os._exit(1)
            assert os.wait()[1] == 0
            client.put("two")
            assert follower.next(30).id == 2
            with multiprocessing.get_context("fork").Pool(1) as pool:
                try:
                    pool.map_async(conflict, [0]).get(5)
                except changeagent.Conflict as error:
                    assert error.unmet == 1
        """, Server(sandbox).api)


def test_python_program_exits_without_close(sandbox):
    output = run_program("""
        import asyncio, atexit, threading
        atexit.register(lambda: print(client.put("exit").id))
        client, other = changeagent.Client(api), changeagent.AsyncClient(api)
        threading.Thread(target=lambda: list(client.follow(consumer="c")), daemon=True).start()
        worker = threading.Thread(target=lambda: asyncio.run(other.put("x")))
        worker.start()
        worker.join()
        """, Server(sandbox).api)
    check(output == ("2\n", ""), "%r, %r" % output)


def test_python_values_and_errors_can_be_pickled(sandbox):
    with changeagent.Client(Server(sandbox).api) as client:
        result = client.put("x", key="k", tags=["t"], headers={"a": "b"})
        values = [result, result.write, client.get(1), client.list().page(), client.count(), client.head(),
                  client.status(), changeagent.Expect(key="k"), raised(changeagent.UsageError, client.get),
                  raised(changeagent.Conflict, client.put, expect=changeagent.Expect(key="k"))]
    values += [kind("E_X", "detail", result.write, {"first_id": 7}) for kind in (
        changeagent.Error, changeagent.Refused, changeagent.TimedOut, changeagent.OutcomeOpen, changeagent.NoLeader,
        changeagent.Truncated)]

    def state(value):
        slots = [getattr(value, name) for name in getattr(value, "__slots__", ())]
        return type(value), str(value), getattr(value, "__dict__", None), slots

    for value in values:
        copies = [pickle.loads(pickle.dumps(value, protocol)) for protocol in range(pickle.HIGHEST_PROTOCOL + 1)]
        check(all(state(other) == state(value) for other in [*copies, copy.deepcopy(value)]), "%r" % (value,))


def test_python_reports_the_limit_of_open_files(sandbox):
    run_program("""
        import resource
        for limit in range(60, 72):
            resource.setrlimit(resource.RLIMIT_NOFILE, (limit, 1024))
            clients = []
            try:
                while True:
                    clients.append(changeagent.Client(api))
                    clients[-1].head()
            except changeagent.Error as error:
                assert "ulimit -n" in error.detail and len(clients) > 2, error
        client = clients[0]
        followers = [client.follow() for _ in range(30)]
        client.put("x")
        assert all(follower.next(30).id == 1 for follower in followers)
        """, Server(sandbox).api)
