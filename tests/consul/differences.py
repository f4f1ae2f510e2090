"""The differences that the comparison tolerates. Each has the name of a row of the table in docs/consul.md.

A rule gets both replies and, if its difference explains a part of them, makes that part equal. The rest must agree.
"""
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from generator import Request
from side import Reply

# Consul's errors for which we have other words, each with the words that both must have.
REWORDED = {
    r"strconv\.|Bad request: Invalid query|$": "",
    "Request decode failed": "Request decode failed: ",
    "Failed to parse body": "Failed to parse body: ",
    "Session TTL '.*' invalid": "' invalid: ",
    "Conflicting flags": "Conflicting flags: ",
    "Request body.* too large": "too large",
    "Transaction contains too many": "Transaction contains too many operations",
    "failed session lookup": "invalid session",
}
PROTECTIVE_HEADERS = ("x-content-type-options", "content-security-policy", "cache-control")


@dataclass
class Case:
    request: Request
    consul: Reply
    ours: Reply
    changed: dict[str, int]  # the step in which Consul last changed or deleted each key
    changed_before: dict[str, int]  # the same, before this request


def last_change(request: Request, changed: dict[str, int]) -> int:
    """Returns the last step that changed a key that the request reads."""
    key = request.route.removeprefix("kv/").lstrip("/")
    if {"keys", "recurse"} & set(request.parameters):
        return max((step for name, step in changed.items() if name.startswith(key)), default=0)
    return changed.get(key, 0)


def more_headers(case: Case) -> None:
    for name in PROTECTIVE_HEADERS:
        case.ours.headers.pop(name, None)
    if case.consul.status >= 500:
        case.consul.headers = {name: value for name, value in case.consul.headers.items() if "consul" not in name}


def raw_values(case: Case) -> None:
    if "raw" in case.request.parameters and case.consul.status == 200 and not case.consul.layout:
        case.consul.headers["content-type"] = "text/plain"


def other_routes(case: Case) -> None:
    is_served = re.match(r"kv/|txn$|session/|status/|agent/self$|catalog/datacenters$", case.request.route)
    needs_catalog = re.match("Missing check '.*' registration", str(case.consul.body))
    if case.ours.status == 501 and (needs_catalog or not is_served):
        case.consul = case.ours


def agent(case: Case) -> None:
    if case.request.route == "agent/self" and case.consul.layout and case.ours.layout:
        for reply in (case.consul, case.ours):
            reply.body = [reply.body["Config"]["Datacenter"], reply.body["Config"]["NodeName"],
                          reply.body["Member"]["Addr"]]


def bad_numbers(case: Case) -> None:
    if (case.consul.status, case.ours.status) == (500, 400) and str(case.consul.body).startswith("strconv."):
        case.consul.status = 400


def is_reworded(consuls: str, ours: str) -> bool:
    return bool(ours) and any(re.match(start, consuls) and words in ours for start, words in REWORDED.items())


def paired(case: Case, name: str) -> list[tuple[Any, Any]]:
    """Pairs the results or errors of a transaction."""
    if not isinstance(case.consul.body, dict) or not isinstance(case.ours.body, dict):
        return []
    return list(zip(case.consul.body.get(name) or [], case.ours.body.get(name) or []))


def error_texts(case: Case) -> None:
    if case.consul.status == 301:
        case.consul.headers.pop("content-type", None)
        case.consul.body = ""
    if case.consul.status >= 400 and case.consul.status != 404 and is_reworded(str(case.consul.body),
                                                                               str(case.ours.body)):
        case.consul.headers.setdefault("content-type", "text/plain; charset=utf-8")
        case.consul.body = case.ours.body
    for consuls, ours in paired(case, "Errors"):
        if is_reworded(consuls["What"], ours["What"]):
            consuls["What"] = ours["What"]


def indexes_in_a_transaction(case: Case) -> None:
    for consuls, ours in paired(case, "Errors"):
        if ours["What"] == re.sub("current modify index .*", "this transaction modifies it", consuls["What"]):
            consuls["What"] = ours["What"]


def unchanged_keys(case: Case) -> None:
    """Consul reports a new index for a write that it skips. A later operation may still change the key."""
    results = [(consuls["KV"], ours["KV"]) for consuls, ours in paired(case, "Results")]
    for consuls, ours in results:
        before = case.changed_before.get(consuls["Key"], 0)
        if ours["ModifyIndex"] == "step %d" % before and (
                case.changed.get(consuls["Key"]) == before or case.request.body.lower().count(b'"verb"') > 1):
            consuls["ModifyIndex"] = ours["ModifyIndex"]


def index_of_deleted_keys(case: Case) -> None:
    """Consul falls back on the index of all keys, and overlooks the deletion of a tree in listings below its root."""
    if case.request.route.startswith("kv/") and (
            case.consul.headers.get("x-consul-index") not in (None, case.ours.headers.get("x-consul-index"))):
        case.consul.headers["x-consul-index"] = "step %d" % last_change(case.request, case.changed)


def without_leading_slashes(path: str) -> str:
    return re.sub(r"^kv/(/|%2F)+", "kv/", path)


def without_default_namespace(path: str) -> str:
    return path.replace("ns=default", "")


# Consul does not serve these spellings of a path, so it gets the spelling that must have the same effect.
REWRITES: list[tuple[str, Callable[[str], str]]] = [
    ("Keys", without_leading_slashes),
    ("Namespaces", without_default_namespace),
]
RULES: list[tuple[str, Callable[[Case], None]]] = [
    ("Headers", more_headers),
    ("Raw values", raw_values),
    ("Other routes", other_routes),
    ("`agent/self`", agent),
    ("Invalid numbers", bad_numbers),
    ("Error messages", error_texts),
    ("Index of a read", index_of_deleted_keys),
    ("Indexes in a transaction", indexes_in_a_transaction),
    ("Unchanged keys", unchanged_keys),
]
