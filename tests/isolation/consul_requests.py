"""Draws tenant A's requests to Consul's API. Every CONSUL_ROUTE needs an entry in ROUTES."""
import base64
import json
import socket
import urllib.parse

import names

ABSENT_SESSION = "00000000-0000-4000-8000-000000000000"
OWN_KEYS = ["flags/%d" % number for number in range(4)]
HIDDEN = ["_consul/", "_consul/session/", "_consul/held/", ".release/", "_c"]
VERBS = """set cas lock unlock get get-or-empty get-tree check-index check-session check-not-exists delete delete-cas
           delete-tree""".split()
# A lock delay or a TTL would add a change at a time that differs between the clusters.
SETTINGS = {"LockDelay": "0s"}


def key(draw, share=0.6):
    """B's locked keys exist in only one cluster."""
    return draw.mostly(OWN_KEYS, names.A_KEYS + names.B_NAMES + draw.play.foreign_locks + HIDDEN, share)


def prefix(draw):
    return draw.mostly(["flags/", "flags", "south/deep"], [draw.prefix(), draw.one(*HIDDEN)], 0.4)


def session(draw):
    """A's newest session, or one of B's, whose settings and keys differ between the clusters."""
    return draw.mostly(draw.world.sessions["A"][-1:] or [ABSENT_SESSION], draw.world.sessions["B"], 0.7)


def index(draw, name):
    draw.query = {"key": name}
    return draw.mostly([draw.version() + 1], [0])


def with_cas(method):
    def make(draw):
        name = key(draw)
        return request(method, "kv/" + name, cas=index(draw, name))
    return make


def operation(draw, verb):
    name = prefix(draw) if verb.endswith("tree") else key(draw, 0.8)
    return {"KV": {"Verb": verb, "Key": name, "Index": index(draw, name),
                   "Value": base64.b64encode(b"in a transaction").decode(), "Session": session(draw)}}


def request(method, path, body="", **query):
    text = urllib.parse.quote(path) + ("?" + urllib.parse.urlencode(query) if query else "")
    return {"method": method, "path": "/v1/" + text, "headers": {}, "body": body}


def get(path, **query):
    return lambda draw: request("GET", path(draw), **query, **draw.one({}, {"consistent": ""}, {"stale": ""}))


def of_key(draw):
    return "kv/" + key(draw)


def of_prefix(draw):
    return "kv/" + prefix(draw)


def transaction(verb):
    def make(draw):
        verbs = [verb] + draw.chance.sample(VERBS, draw.one(0, 0, 2))
        return request("PUT", "txn", json.dumps([operation(draw, each) for each in verbs]))
    return make


ROUTES = {  # the forms of each route
    "consul_kv_get": {"key": get(of_key), "raw": get(of_key, raw=""), "recurse": get(of_prefix, recurse=""),
                      "keys": get(of_prefix, keys=""), "separator": get(of_prefix, keys="", separator="/"),
                      "index": get(of_prefix, recurse="", index=1, wait="10ms")},
    "consul_kv_root": {"keys": get(lambda draw: "kv", keys="", separator="/")},
    "consul_kv_put": {"flags": lambda draw: request("PUT", of_key(draw), "plain", flags=draw.one(0, 7)),
                      "cas": with_cas("PUT"),
                      "acquire": lambda draw: request("PUT", of_key(draw), "locked", acquire=session(draw)),
                      "release": lambda draw: request("PUT", of_key(draw), "free", release=session(draw))},
    "consul_kv_delete": {"key": lambda draw: request("DELETE", of_key(draw)),
                         "cas": with_cas("DELETE"),
                         "recurse": lambda draw: request("DELETE", of_prefix(draw), recurse="")},
    "consul_txn": {verb: transaction(verb) for verb in VERBS},
    "consul_session_create": {None: lambda draw: request("PUT", "session/create", json.dumps(SETTINGS))},
    "consul_session_renew": {None: lambda draw: request("PUT", "session/renew/" + session(draw))},
    "consul_session_destroy": {None: lambda draw: request("PUT", "session/destroy/" + session(draw))},
    "consul_session_info": {None: get(lambda draw: "session/info/" + session(draw))},
    "consul_session_list": {None: get(lambda draw: "session/list")},
    "consul_session_node": {None: get(lambda draw: "session/node/" + socket.gethostname())},
    "consul_leader": {None: get(lambda draw: "status/leader")},
    "consul_peers": {None: get(lambda draw: "status/peers")},
    "consul_agent_self": {None: get(lambda draw: "agent/self")},
    "consul_datacenters": {None: get(lambda draw: "catalog/datacenters")},
    "consul_register": {None: lambda draw: request("PUT", "catalog/register", json.dumps({"Node": "a"}))},
}


def is_allowed(has_token, route, form):
    """A gateway with A's certificate can neither list all keys nor serve sessions."""
    uses_session = "session" in route or form in ("acquire", "release", "lock", "unlock", "check-session")
    return has_token or not (uses_session or route == "consul_kv_root")
