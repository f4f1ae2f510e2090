"""What holds for every route in routes.def. A new route fails here until it is in one of these sets."""
import re

from kit.changes import write
from kit.files import read_text
from kit.gateway import new_token, node_and_gateway, send, token_flags
from kit.harness import ROOT, check

PUBLIC = set("""diagnostics openapi health ready root page_script page_style page_module consul_leader
                consul_peers""".split())
FOR_MONITORS = set("""metrics overview machines consumers rollout rollouts release releases token cluster members member
                      raft raft_state raft_leader node_id""".split())
# A token may use these with the keys of others, because they filter what they show, or show nothing of the log.
FILTERED = set("""changes_read change_read change_data key_read value_read consumers machines rollout checkpoints token
                  consul_session_info consul_session_list consul_session_node consul_agent_self
                  consul_datacenters consul_register consul_kv_root""".split())
TAKE_ETAGS = {"key_write", "key_delete"}
RELEASE = "prefix=web/&release=" + "1" * 16
QUERIES = {"search": "text=a", "value_read": "key=web/a", "value_write": "key=web/a&base=1",
           "value_delete": "key=web/a&base=1", "diff": "from=0", "rollback_plan": "to=0&prefix=web/",
           "rollback": "to=0&prefix=web/&base=1&history=" + "1" * 16, "release": "prefix=web/",
           "releases": "prefix=web/", "release_diff": RELEASE, "release_abort": RELEASE, "rollout": "change=1",
           "follow": "current=true&tag=web", "follow_ack": "consumer=edge", "consumer_report": "prefix=web/",
           "consul_kv_root": "recurse"}
BODIES = {"changes_write": '{"key":"web/a"}', "consul_txn": '[{"KV":{"Verb":"get","Key":"web/a"}}]',
          "consul_register": '{"Node":"a","Address":"a"}'}


def routes():
    """Yields the name, the method and a valid target of each route."""
    found = re.findall(r'^(?:CONSUL_)?ROUTE\((\w+), +(\w+), +"(.*?)"', read_text(ROOT, "gateway/http/routes.def"), re.M)
    check(len(found) > 60, "only %d routes were found" % len(found))
    for name, method, path in found:
        rest = "aaaaaaaa-0000-0000-0000-000000000001" if "session" in name or "consumer" in name else "web/a"
        yield name, method, path.replace("#", "1").replace("*", rest) + "?" + QUERIES.get(name, "")


def test_every_route_checks_its_token_and_rejects_conditions_that_it_would_ignore(sandbox):
    (admin, monitor, other), lines = zip(
        new_token("admin", "--read", "*", "--write", "*"), new_token("monitor", "--monitor"),
        new_token("other", "--read", "other", "--read-keys", "other/", "--report-as", "other"))
    node, gateway = node_and_gateway(sandbox, *token_flags(sandbox, *lines))
    write(node, {"key": "web/a", "tags": ["web"], "data": "hunter"})
    wrong = []

    def expect(name, method, target, headers, is_right):
        if name in ("watch", "follow"):  # the reply would not end if it were accepted
            with send(gateway, target, headers) as line:
                status, text = int(line.makefile("rb").readline().split()[1]), b""
        else:
            status, _, text = gateway.ask(method, target, BODIES.get(name), {"Content-Type": "application/json",
                                                                             **headers})
        if not is_right(status, text) or b"hunter" in text or b"aHVudGVy" in text:
            wrong.append("%s %s with %s: %d %r" % (method, target, headers, status, text[:200]))

    for route in routes():
        name, method, target = route
        is_consul = target.startswith("/v1/")
        if name in PUBLIC:
            expect(*route, {}, lambda status, _: status not in (401, 403))
            continue
        expect(*route, {}, lambda status, _: status == (403 if is_consul else 401))
        expect(*route, monitor, lambda status, _: (status != 403) == (name in FOR_MONITORS))
        expect(*route, other, lambda status, _: status in ((200, 404) if name in FILTERED else (403,)))
        if method != "GET" and not is_consul and name not in TAKE_ETAGS:
            for header in "If-Match", "If-None-Match":
                expect(*route, {header: "*", **admin}, lambda status, text: status == 400 and header.encode() in text)
    check(not wrong, "\n".join(wrong))
