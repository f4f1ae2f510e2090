"""What a node does with forged, late, excess and lost claims, and how copies and failed followers take part."""
from kit.changes import keyed, write
from kit.commands import CHANGEAGENT, check_exit, command
from kit.consumers import Line, consumer_rows, places, report, wait_position
from kit.credentials import Client, start_keyed_nodes
from kit.forks import LANGUAGES, open_driver
from kit.gateway import READ_THREADS, Gateway, last_event_id, read_until, send
from kit.harness import PATIENCE_MS, ask_until, check, status, wait_for, wait_leader
from kit.nodes import cluster_and_leader, one_node, wait_level
from kit.releases import LEVEL
from kit.retention import trim_with_noise
from kit.workers import STANDBY, Worker, is_active, order


def seated_node(sandbox):
    node = one_node(sandbox)
    wait_level(node, LEVEL)
    return node


def test_a_deposed_process_stores_nothing_and_no_client_sets_a_seat(sandbox):
    node = seated_node(sandbox)
    order(node)
    first, second = Line(node), Line(node)
    check(first.put(process=1, claim=True) is None and not consumer_rows(node), "a placeholder is listed")
    check(first.put(process=1, position=0) is None and second.put(process=2, claim=True) == "E_LOCKED", "two claims")
    check(second.put(process=2, claim=True, seat=5) == second.put("*", vacate=True, seat=5) == "E_BAD_REQUEST", "seat")
    first.socket.close()
    check(second.wait_notice()["process"] == 2 and second.put(process=2, claim=True) is None, "no takeover")
    first = Line(node)
    check(first.put(process=1, position=1) == first.put(process=1, claim=True, resumes=True) == "E_LOCKED", "deposed")
    check(places(node)["a"][0] == 0, places(node))


def test_a_claim_that_arrives_after_its_release_gets_no_seat(sandbox):
    node = seated_node(sandbox)
    line, born = Line(node), ask_until(node.places()["api"], "hello", "hello_is")["born"]
    check(line.put(process=1, release=True) is None, "the release")
    check(line.put(born=born, process=1, claim=True) == "E_ABORTED", "the late claim")
    check(line.put(process=2, claim=True) is None, "the next process")


def test_a_process_that_claims_elsewhere_moves_its_seat_and_a_lost_node_loses_its_seats(sandbox):
    cluster, leader = cluster_and_leader(sandbox)
    wait_level(leader, LEVEL)
    other = next(node for node in cluster.nodes if node is not leader)
    wait_level(other, LEVEL)
    first, second = Line(leader), Line(other)
    check(first.put(process=1, claim=True) is first.put(process=1, position=0) is None, "the first claim")
    check(second.put(process=1, claim=True, resumes=True) is None and first.wait_notice()["is_elsewhere"], "the move")
    first.socket.close()
    check(Line(leader).put(process=2, claim=True) == "E_LOCKED", "the seat has ended with its earlier connection")
    other.kill()
    wait_for("the leader to free the seat", lambda: not is_active(leader, "a"), every=0.2)
    command(leader, "consumer", "remove", "a")


def test_a_client_has_a_limited_number_of_claimants_and_none_for_foreign_names(sandbox):
    authority, (node,) = start_keyed_nodes(sandbox, 1)
    wait_level(wait_leader([node]), LEVEL)
    command(node, "authority", "sign", authority.dir, "client", "shop", "--read", "shop/*", "--limit", "consumers=2",
            "--limit", "connections=2")
    line = Line(node, Client(node.keyed, "shop"))
    errors = [line.put("shop", process=process, claim=True) for process in range(1, 11)]
    check(errors == [None] + 9 * ["E_LOCKED"] and line.put("shop", process=11, claim=True) == "E_BUSY", errors)
    check(line.put("shop", process=10, release=True) == "E_LOCKED" == line.put("shop", process=11, claim=True), "room")
    check(Line(node).put("bank", process=1, claim=True) is None, "another tenant")
    check(line.put("bank", process=1, claim=True) == line.put("bank", process=1, release=True) == "E_DENIED", "foreign")


def test_a_follower_that_has_failed_gives_up_its_name_without_being_closed(sandbox):
    node = seated_node(sandbox)
    for language in LANGUAGES:
        report(node, language, position=0)
    trim_with_noise(node, order(node))
    for language in LANGUAGES:
        driver = open_driver(sandbox, language, [node])
        driver.call("follow", consumer=language)
        check(driver.call("take", count=1, ms=PATIENCE_MS).get("name") == "E_TRUNCATED", language)
        check(not is_active(node, language), language)


def test_a_copy_is_reset_when_it_takes_over_or_its_position_is_moved(sandbox):
    node = seated_node(sandbox)
    head = write(node, keyed("k", "t"))
    lines = {language: Line(node) for language in LANGUAGES}
    drivers = {language: open_driver(sandbox, language, [node]) for language in LANGUAGES}

    def take(driver, **until):
        return ["reset" if "reset" in row else row["key"] for row in driver.call("take", **until)["rows"]]
    for language, driver in drivers.items():
        lines[language].put(language, process=1, claim=True)
        lines[language].put(language, process=1, position=head, hold_s=3600)
        driver.call("follow", consumer=language, checkpoint=True, tags=["t"])
        check(take(driver, count=0, ms=700) == [], language)
    for language, driver in drivers.items():
        check(take(driver, count=0, ms=2100 if language == LANGUAGES[0] else 1) == [], language)
        lines[language].put(language, process=1, position=head)
        lines[language].socket.close()
    for language, driver in drivers.items():
        for _ in range(2):
            check(take(driver, count=2, ms=PATIENCE_MS) == ["reset", "k"], language)
            wait_for("the position", lambda: take(driver, count=0, ms=50) or places(node).get(language) == (head, 3600))
            command(node, "consumer", "set", language, "--position", "0")


def test_a_copy_that_was_lost_with_its_node_resumes(sandbox):
    node = seated_node(sandbox)
    head = write(node, keyed("k", "t"))
    for language, line in (lines := {language: Line(node) for language in LANGUAGES}).items():
        line.put(language, process=1, claim=True)
        line.put(language, process=1, position=head, hold_s=3600)
    drivers = {language: open_driver(sandbox, language, [node]) for language in lines}
    node.kill()
    node.start()
    ids = [write(wait_leader([node]), keyed("k", "t")) for _ in range(2)]
    for language, driver in drivers.items():
        driver.call("follow", consumer=language, checkpoint=True, tags=["t"])
        driver.call("take", count=0, ms=200)
    for language, driver in drivers.items():
        rows = driver.call("take", count=2, ms=PATIENCE_MS)["rows"]
        check([row.get("id") for row in rows] == ids, (language, rows))


def test_a_worker_outlasts_the_only_node_that_its_gateway_was_given(sandbox):
    authority, nodes = start_keyed_nodes(sandbox, 3)
    leader = wait_level(wait_leader(nodes), LEVEL)
    for node in nodes:
        command(leader, "member", "set", status(node)["node"], "api=" + node.keyed.api)
    lost = next(node for node in nodes if node is not leader)
    authority.client("w", ["t"])
    wait_for("the members", lambda: len(Client(lost.keyed, "w").ask("hello").get("endpoints", [])) == 3)
    gateway = Gateway(sandbox, [], "--credentials", authority.file("w"), api=lost.keyed.api)
    with send(gateway, "/follow?consumer=w&tag=t") as stream:
        read_until(stream, '"_id":%d' % write(leader, keyed("k", "t")))
        lost.kill()
        id = write(leader, keyed("k", "t"))
        headers = last_event_id(read_until(stream, '"_id":%d' % id))
        for _ in range(READ_THREADS):
            wait_for("a PUT", lambda: gateway.ask("PUT", "/follow?consumer=w&tag=t", None, headers)[0] == 200)
        check(places(leader)["w"][0] == id and is_active(leader, "w"), consumer_rows(leader))


def test_moving_the_position_ends_the_retries_of_a_command(sandbox):
    node = seated_node(sandbox)
    bad, good = order(node, 1), order(node)
    worker = Worker(sandbox, "command", [CHANGEAGENT, "follow", "-e", node.places()["api"], "--consumer", "a", "--",
                                         "sh", "-c", "read ms; [ $ms = 0 ] && echo $CHANGEAGENT_ID"], None)
    wait_for("a failure", lambda: "failed with exit code" in worker.said())
    command(node, "consumer", "set", "a", "--position", str(bad))
    worker.wait_id(good)


def test_over_http_a_stored_id_cannot_pose_as_the_active_process(sandbox):
    node = seated_node(sandbox)
    gateways, path = [Gateway(sandbox, [node], name=name) for name in "ab"], "/follow?consumer=a"
    order(node)
    first = send(gateways[0], path)
    id = last_event_id(read_until(first, "data: {}"))
    standby = send(gateways[1], path, {"Changeagent-Stored": "true", **id})
    read_until(standby, STANDBY)
    check(gateways[1].json("GET", "/consumers?pattern=a")["consumers"][0]["active"], "the name is not active")

    again = send(gateways[1], path, id)  # the worker has moved, and its first stream is half open
    read_until(again, "event: live")
    wait_for("the end of the first stream", lambda: not first.recv(1 << 16))
    order(node)
    read_until(again, '"_id":2')
    again.close()
    check('"_id":1' not in read_until(standby, '"_id":2'), "its stored id was ignored, though nobody has moved on")
    check(gateways[0].json("PUT", path, headers=id, status=409)["code"] == "E_LOCKED", "a deposed worker")
    check_exit(node, "consumer", "remove", "a", code=1)
    gateways[0].json("DELETE", "/consumers/a", status=409)
    wait_position(node, "a", 0)
