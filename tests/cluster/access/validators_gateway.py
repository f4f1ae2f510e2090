"""The validated writes of a gateway share one connection, but do not depend on each other."""
from concurrent.futures import ThreadPoolExecutor

from kit.changes import Connection
from kit.gateway import Gateway, call
from kit.harness import log_of, wait_for
from kit.nodes import leader_and_others, wait_level
from kit.shell import same
from kit.stalls import excused_if, repeated_if_disturbed
from kit.validators import StatusValidator, validate


def start(sandbox, *tags):
    node, _ = leader_and_others(sandbox, 1)
    wait_level(node)
    validators = [StatusValidator() for _ in tags]
    for tag, validator in zip(tags, validators):
        validate(node, Connection(node), tag, validator.url)
    gateway = Gateway(sandbox, [node])
    call(gateway, "GET", "/keys")
    return node, gateway, *validators


def put(gateway, key, tag):
    return gateway.ask("PUT", "/keys/%s?tag=%s" % (key, tag), "1")[0]


def excused_after_timeout(node):
    """A validator has at most 3 s to reply. After that, the write is rightly sent to it again."""
    return excused_if(lambda: "validator_call_failed" in log_of(node))


@repeated_if_disturbed
def test_a_held_write_of_a_gateway_holds_no_other_validated_write(sandbox):
    node, gateway, held, other = start(sandbox, "held", "other")
    held.gate.clear()
    with excused_after_timeout(node), ThreadPoolExecutor(8) as pool:
        writes = []
        try:
            for count in range(1, 9):
                writes.append(pool.submit(put, gateway, "k%d" % count, "held"))
                wait_for("request %d" % count, lambda count=count: held.asked >= count)
            same(put(gateway, "other", "other"), 200)
        finally:
            held.gate.set()
        same([write.result() for write in writes], [200] * 8)
        same((held.asked, other.asked), (8, 1))


@repeated_if_disturbed
def test_rejected_writes_of_a_gateway_do_not_repeat_the_others(sandbox):
    node, gateway, accepting, rejecting = start(sandbox, "good", "bad")
    rejecting.status = 422
    with ThreadPoolExecutor(16) as pool:
        statuses = list(pool.map(lambda number: put(gateway, "k%d" % number, ("good", "bad")[number % 2]), range(96)))
    with excused_after_timeout(node):
        same((statuses, accepting.asked, rejecting.asked), ([200, 422] * 48, 48, 48))
