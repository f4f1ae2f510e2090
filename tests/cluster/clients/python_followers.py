"""Followers and named consumers of the Python library: where they start, what they store, and cancelled waits."""
import asyncio
import time

from kit.credentials import Node
from kit.harness import check, run_tool, wait_for
from kit.python_library import Server, changeagent, raised, run_program


def test_python_consumer_stores_its_start_before_it_delivers(sandbox):
    server = Server(sandbox)
    with changeagent.Client(server.api) as client:
        follower = client.follow(consumer="empty", now=True)
        wait_for("position 0", lambda: follower.next(0.05) or server.positions() == {"empty": 0})
    server.write(3)
    with changeagent.Client(server.api) as client:
        check(client.follow(consumer="empty", now=True).next(30).id == 1, "the stored position did not win")
        check(client.follow(consumer="empty", cursor=client.head().cursor).cursor == "", "a cursor that may not apply")
        old = "ca1.%s.%s.1.%s" % (client.status().cluster, "1" * 16, "0" * 64)
        error = raised(changeagent.Refused, client.follow(consumer="lost", cursor=old).next, 5)
        check(error.name == "E_HISTORY" and client.follow(cursor=old).cursor == old, "a cursor of another history")
    front = server.proxy({"on": "put", "do": "delay", "ms": 300})
    with changeagent.Client(front.api) as client:
        check(client.follow(consumer="late", since=1).next(30).id == 2, "the start")
        check(server.positions() == {"empty": 0, "late": 1}, "%r" % server.positions())


def test_python_consumer_of_a_quiet_tenant_advances(sandbox):
    node = Node(sandbox)
    path = node.authority.client("shop", read=["shop/*"])
    for _ in range(3):
        node.operator.put(tags=["other"])
    with changeagent.Client(node.api, credentials=path) as client:
        follower = client.follow(["shop/*"], consumer="shop")
        wait_for("position 3", lambda: follower.next(0.05) or
                 [row.get("position") for row in node.operator.ask("consumers").get("consumers", ())] == [3])
        check(follower.cursor.endswith(".3." + "0" * 64), follower.cursor)


def test_python_consumer_with_a_slow_handler_stores_its_position(sandbox):
    server = Server(sandbox)
    server.write(500)
    with changeagent.Client(server.proxy({"on": "put", "do": "delay", "ms": 100}).api) as client:
        follower = client.follow(consumer="slow")
        wait_for("a position within the page", lambda: follower.next(30) and server.positions().get("slow"), every=0.02)
        last = follower.next(30).id
        check(last < 500, "the page is used up")
        time.sleep(1.1)  # the handler
        check(follower.next(30).id == last + 1 and server.positions() == {"slow": last}, "%r" % server.positions())


def test_python_consumer_that_is_dropped_stores_its_position(sandbox):
    server = Server(sandbox)
    server.write(9)

    async def consume():
        async with changeagent.AsyncClient(server.api) as client:
            async for change in client.follow(consumer="asyncio"):
                if change.id == 7:
                    break

    asyncio.run(consume())
    with changeagent.Client(server.api) as client:
        for change in client.follow(consumer="blocking"):
            if change.id == 5:
                break
        server.node.kill()
        server.cluster.up()
    check(server.positions() == {"asyncio": 6, "blocking": 4}, "%r" % server.positions())


def test_python_consumer_continues_where_its_dropped_predecessor_stopped(sandbox):
    server = Server(sandbox)
    server.write(9)
    with changeagent.Client(server.api) as client:
        received = []
        for _ in range(4):
            follower = client.follow(consumer="c")  # drops the previous one
            received += [next(follower).id for _ in range(3)]
    check(received == [1, 2, 3, 3, 4, 5, 5, 6, 7, 7, 8, 9], "only the change in hand may come again: %r" % received)


def test_python_consumer_ignores_its_tokens_after_a_move(sandbox):
    server = Server(sandbox)
    server.write(2)
    with changeagent.Client(server.api) as client, client.follow(consumer="c", manual_ack=True) as follower:
        stale = [follower.next(30) for _ in range(2)][-1]
        check(run_tool(server.node, "consumer", "set", "c", "--position", "0")[0] == 0, "consumer set")
        check([stale.id, follower.next(30).id, follower.next(30).id] == [2, 1, 2], "the changes")
        follower.ack(stale)
    check(server.positions() == {"c": 0}, "%r" % server.positions())


def test_python_follower_starts_at_the_oldest_change_and_gives_advice_that_works(sandbox):
    server = Server(sandbox)
    server.write(200)
    check(run_tool(server.node, "consumer", "set", "old", "--position", "1")[0] == 0, "consumer set")
    first = server.trim(20)
    with changeagent.Client(server.api) as client:
        error = raised(changeagent.Truncated, client.follow().next, 5)
        check("since=%d" % (first - 1) in str(error), str(error))
        for start in ({"since": first - 1}, {"oldest": True}, {"oldest": True, "tags": ["t"]},
                      {"oldest": True, "consumer": "new"}):
            check(client.follow(**start).next(30).id == first, "%r" % start)
        check(server.positions()["new"] == first - 1, "%r" % server.positions())
        raised(changeagent.UsageError, client.follow, oldest=True, now=True)
        error = raised(changeagent.Truncated, client.follow(consumer="old", oldest=True).next, 5)
        check(run_tool(server.node, *error.detail.split("`")[1].split()[1:])[0] == 0, error.detail)
        check(client.follow(consumer="old").next(30).id == first, "the advice for a consumer")


def test_python_list_in_reverse_ends_at_a_trim(sandbox):
    server = Server(sandbox)
    server.write(50)
    server.write(148, "other")
    server.write(2)
    run_program("""
        ids = []
        try:
            for change in changeagent.Client(api).list(["t"], reverse=True):
                ids.append(change.id)
        except changeagent.Truncated as error:
            sys.exit(ids != [200, 199] or error.first_id != int(sys.argv[2]))
        sys.exit("no error")
        """, server.api, str(server.trim(20)))


def test_python_follower_from_now_gets_the_next_write_also_by_polling(sandbox):
    with changeagent.Client(Server(sandbox).api) as client:
        follower = client.follow(now=True)
        written = client.put("x")
        check(wait_for("the change", lambda: follower.next(0)).id == written.id, "another change")


def test_python_follower_loses_nothing_to_cancellation(sandbox):
    server = Server(sandbox)
    server.write(1000)

    async def follow():
        ids = [0]
        async with changeagent.AsyncClient(server.api) as client:
            follower = client.follow()
            while ids[-1] < 999:
                task = asyncio.ensure_future(follower.__anext__())
                await asyncio.sleep(0)
                task.cancel()
                ids += [change.id for change in await asyncio.gather(task, return_exceptions=True)
                        if isinstance(change, changeagent.Change)]
        return ids

    ids = asyncio.run(asyncio.wait_for(follow(), 30))
    check(ids == list(range(1000)), "lost: %r" % sorted(set(range(1000)) - set(ids)))


def test_python_follower_loses_nothing_to_keyboard_interrupt(sandbox):
    server = Server(sandbox)
    server.write(300)
    run_program("""
        left, ids, interrupts = 0, [0], 0

        def interrupt(frame, event, result):  # where Python runs signal handlers: at calls, and after C functions
            global left
            if event in ("call", "c_return") and "changeagent" in frame.f_code.co_filename:
                left -= 1
                if left == 0:
                    raise KeyboardInterrupt

        with changeagent.Client(api) as client, client.follow(consumer="c") as follower:
            ids.append(follower.next(30).id)
            while ids[-1] < 500:
                if ids[-1] >= 300:  # these come from the stream
                    follower.next(0.1 if ids[-1] == 300 else 0)
                    client.put("x")
                left = 1 + len(ids) % 100
                try:
                    sys.setprofile(interrupt)
                    change = follower.next(30)
                    sys.setprofile(None)
                except KeyboardInterrupt:
                    interrupts += 1
                    assert follower.cursor.split(".")[3] == str(ids[-1]), (follower.cursor, ids[-1])
                    change = follower.next(30)
                ids.append(change.id)
        assert ids == list(range(501)) and interrupts > 100, (ids, interrupts)
        """, server.api)


def test_python_client_closes_after_an_interrupt_while_it_opens_a_socket(sandbox):
    server = Server(sandbox)
    run_program("""
        import itertools, zmq

        def interrupt(frame, event, result):
            global left, is_opening
            if frame.f_code is zmq.Context.socket.__code__ and event in ("call", "return"):
                is_opening = event == "call"
            if is_opening and event in ("call", "c_return"):
                left -= 1
                if left == 0:
                    raise KeyboardInterrupt

        for step in itertools.count(1):
            left, is_opening = step, False
            try:
                with changeagent.Client(api) as client:
                    client.put("x")
                    sys.setprofile(interrupt)
                    follower = client.follow()
                    while follower.next(0.05):
                        pass
                    sys.setprofile(None)
                break
            except KeyboardInterrupt:
                pass
        assert step > 3, step
        """, server.api, seconds=20)
