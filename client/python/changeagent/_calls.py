"""The calls that Client and AsyncClient share. Converts arguments to requests, and replies to results.

A put is one request. Each other call is a generator: it yields requests, gets their replies, and returns the result. So
the blocking client and the one for asyncio differ only in how they wait. Pure, except for generating random write
ids."""
from __future__ import annotations

import dataclasses
import datetime
import os
import re
import struct
from typing import Any, Dict, Generator, List, Mapping, Optional, Sequence, Tuple, TypeVar, Union

from ._codec import (BODY_BYTES_MAX, KEY_BYTES_MAX, NO_HASH, check_number, check_tags, check_text, cursor_parse,
                     decode_change, encode_body, position_of)
from ._engine import Engine
from ._follow import Start
from ._manual_ack import ManualAck
from ._nodes import complete_endpoint
from ._request import Reply, Request
from .errors import Refused, Truncated, UsageError
from .types import EPOCH, Change, Count, Expect, Head, Page, Result, Status, Write

T = TypeVar("T")
Call = Generator[Request, Reply, T]
Time = Union[int, datetime.datetime]
Point = Union[int, datetime.datetime]  # the id of a change, or a time
Expects = Union[Expect, Sequence[Expect], None]

COUNT_EXACT_MAX, PAGE_LIMIT_MAX, DEADLINE_MS_MAX, REPLY_MS, ALL_MS = 99999, 10000, 60000, 500, 2000
ID_MAX = (1 << 63) - 1
ACKS = ("quorum", "sent", "all")
new_tuple = tuple.__new__  # three times as fast as calling a named tuple's constructor
TXIDS = struct.Struct("16s" * 64)
CONSUMER = re.compile("[A-Za-z0-9._-]{1,128}")


def request(verb: str, fields: Mapping[str, Any]) -> Request:
    """Builds a request, leaving out empty fields. The client sets its `done` callback later."""
    return Request(verb, {"verb": verb, **{name: value for name, value in fields.items() if value}})


def result_of(put: Request, done: Reply) -> Result:
    get, fields = done.get, put.fields
    return new_tuple(Result, (get("id") or 0, get("last_id") or 0, get("ts") or 0, get("hash") or b"",
                              get("history") or "", get("cursor") or "", get("ack") or "quorum",
                              new_tuple(Write, (fields["txid"], fields.get("born", 0)))))


def check_seconds(name: str, value: Any, most: float) -> int:
    """Validates a duration in seconds, and returns it in milliseconds."""
    if not isinstance(value, (int, float)) or isinstance(value, bool):
        raise UsageError("%s: a number of seconds is expected, not %s" % (name, type(value).__name__))
    if not 0.001 <= value <= most:
        raise UsageError("%s: %g s is not from 0.001 to %g" % (name, value, most))
    return round(value * 1000)


def check_cursor(name: str, cursor: Any) -> str:
    text = check_text(name, cursor, 1 << 20).strip()  # a cursor read from a file may end with a newline
    if text and cursor_parse(text) is None:
        raise UsageError("%s: %.60r is not a valid cursor" % (name, cursor))
    return text


def check_time(name: str, time: Any) -> int:
    if not isinstance(time, datetime.datetime):
        return check_number(name, time)
    if time.tzinfo is None:
        raise UsageError("%s: the datetime has no time zone; use one with tzinfo" % name)
    return check_number(name, (time - EPOCH) // datetime.timedelta(microseconds=1) * 1000)


def check_key(key: Any) -> str:
    if not check_text("key", key, KEY_BYTES_MAX):
        raise UsageError("key: must have at least one byte")
    return str(key)


def check_point(at: Any) -> Dict[str, Any]:
    """Validates the argument `at`, and returns it as the fields of a scan_at request."""
    if isinstance(at, datetime.datetime):
        return {"verb": "scan_at", "time": check_time("at", at)}
    if not isinstance(at, int):
        raise UsageError("at: the id of a change or a datetime is expected, not %s" % type(at).__name__)
    return {"verb": "scan_at", "id": check_number("at", at)}


class Calls:
    def __init__(self, engine: Engine, linearizable: bool, max_lag_ms: int) -> None:
        self.engine, self._reads = engine, {}
        self._txids: List[bytes] = []  # unused random write ids; threads need no lock for pop()
        if max_lag_ms:
            self._reads = {"consistency": "bounded", "max_lag_ms": max_lag_ms}
        elif linearizable:
            self._reads = {"consistency": "linearizable"}

    _reads: Dict[str, Any]

    def _read(self, verb: str, fields: Mapping[str, Any]) -> Request:
        """Builds a read request whose result is at least as new as anything that this client has seen."""
        return request(verb, {"min_id": self.engine.seen, **self._reads, **fields})

    # ---- writing ----

    def put(self, changes: Sequence[Change], expect: Expects, deadline: Optional[float], ack: str,
            write: Optional[Write]) -> Request:
        """Builds the request for a put. Pass its reply to result_of()."""
        conditions = [expect] if isinstance(expect, Expect) else list(expect or ())
        if ack not in ACKS:
            raise UsageError("ack: %r is not one of %s" % (ack, ", ".join(ACKS)))
        if write is not None and (not isinstance(write, Write) or len(write.txid) != 16 or not write.born):
            raise UsageError("write: a Write from new_write() is expected, not %r" % (write,))
        put = self.plain_put(changes, encode_body(changes, conditions, deadline is not None))
        if write is None and ack == "quorum" and deadline is None:
            return put
        put.is_plain = False
        if write is not None:
            put.fields.update(txid=write.txid, born=write.born)
            put.named = True
        if ack != "quorum":
            put.fields["ack"] = ack
        extra_ms = ALL_MS if ack == "all" else 0
        put.patience_ms = self.engine.patience_ms + extra_ms
        if deadline is not None:
            most = min(DEADLINE_MS_MAX, self.engine.timeout_ms - 1)
            put.deadline_ms, put.reply_ms = check_seconds("deadline", deadline, most / 1000), REPLY_MS + extra_ms
        return put

    def plain_put(self, changes: Sequence[Change], body: bytes) -> Request:
        try:
            txid = self._txids.pop()
        except IndexError:
            txid, *self._txids = TXIDS.unpack(os.urandom(TXIDS.size))
        born = self.engine.born
        put = Request("put", {"verb": "put", "txid": txid, "born": born, "body": body})
        put.is_plain = born != 0
        for change in changes:
            if change.key is not None:
                put.fields["keep_private"] = True
                break
        return put

    def new_write(self, now_ms: int) -> Call[Write]:
        born = self.engine.born if self.engine.has_fresh_born(now_ms) else 0
        while born == 0:
            # Send a request only to learn the log time (the leader's clock), which the reply carries in `born`.
            born = (yield request("head", {})).get("born") or 0
        return Write(os.urandom(16), max(born, self.engine.born))

    def outcome(self, write: Write, abort: bool) -> Call[Result]:
        if not isinstance(write, Write) or len(write.txid) != 16:
            raise UsageError("write: a Write is expected, not %r" % (write,))
        return self._outcome(write, abort)

    def _outcome(self, write: Write, abort: bool) -> Call[Result]:
        ask = request("outcome", {"txid": write.txid, "born": write.born, "abort": abort})
        done = yield ask
        return result_of(ask, done)

    # ---- reading ----

    def _changes(self, rows: Optional[Sequence[Mapping[str, Any]]]) -> List[Change]:
        position = position_of(self.engine.cluster, self.engine.history)
        return [decode_change(row, position) for row in rows or ()]

    def get(self, id: Optional[int], key: Optional[str], at: Optional[Point]) -> Call[Optional[Change]]:
        if (id is None) == (key is None):
            raise UsageError("get: give either id or key")
        if isinstance(id, (str, bytes)):
            raise UsageError("get: the first argument is the id of a change; to read a key, write get(key=...)")
        if id is not None and check_number("id", id) == 0:
            raise UsageError("id: ids start at 1")
        if key is not None:
            check_key(key)
        if at is None:
            return self._get(self._read("get", {"id": id, "key": key}))
        if key is None:
            raise UsageError("at: can be used only with a key, because a change never changes")
        return self._get_at({"key": key, **check_point(at)})

    def _get_at(self, fields: Mapping[str, Any]) -> Call[Optional[Change]]:
        page, _ = yield from self.page(fields)
        return page.changes[0] if page.changes else None

    def _get(self, get: Request) -> Call[Optional[Change]]:
        try:
            found = yield get
        except Refused as error:
            if error.name != "E_NOT_FOUND":
                raise
            return None
        return self._changes([found["change"]])[0] if found.get("change") else None

    def page(self, fields: Mapping[str, Any]) -> Call[Tuple[Page, Mapping[str, Any]]]:
        """Reads one page of a list, or of the request type in `verb`. Returns the page, and the request fields to pass
        to next_page(). For a read of a past state, those fields contain the change id of the state, even if the caller
        gave a time."""
        verb = fields.get("verb", "list")
        ask = self._read(verb, fields)
        ask.patience_ms = self.engine.patience_ms + (fields.get("block_ms") or 0)
        page = yield ask
        last = page.get("id" if verb == "scan_at" else "last_id") or 0
        if verb == "scan_at":
            if fields.get("history") not in (None, page.get("history")):
                raise Refused("E_HISTORY", "the log was restored during the scan; start the scan again")
            fields = {**fields, "id": last, "time": 0, "history": page.get("history")}
        return Page(self._changes(page.get("changes")), page.get("next") or "", str(page.get("prev") or ""),
                    page.get("at_start") or False, page.get("at_end") or False, page.get("first_id") or 0, last,
                    (page.get("scanned_to") or 0) if verb == "list" else last), fields

    def head(self) -> Call[Head]:
        head = yield self._read("head", {})
        return Head(head.get("id") or 0, head.get("ts") or 0, head.get("hash") or NO_HASH, head.get("cursor") or "",
                    head.get("stale") or False)

    def status(self, endpoint: Optional[str]) -> Call[Status]:
        ask = request("status", {})
        if endpoint is not None:
            endpoint = complete_endpoint(endpoint, self.engine.has_keys)
            endpoints = [node.endpoint for node in self.engine.nodes]
            if endpoint not in endpoints:
                raise UsageError(
                    "endpoint: %r is not an endpoint of this client: %s" % (endpoint, ", ".join(endpoints)))
            ask.pinned, ask.preferred = True, endpoints.index(endpoint)
        return self._status(ask)

    def _status(self, ask: Request) -> Call[Status]:
        status = yield ask
        node, name, role, leader = (str(status.get(name) or "") for name in ("node", "name", "role", "leader"))
        return Status(node, name, role, leader, ready=bool(status.get("ready")), term=status.get("term") or 0,
                      first_id=status.get("first_id") or 0, last_id=status.get("last_id") or 0,
                      cluster=status.get("cluster") or "", history=status.get("history") or "",
                      waits_for=str(status.get("waits_for") or ""), fields=status)

    # ---- counting ----

    def count(self, fields: Mapping[str, Any]) -> Call[Count]:
        """Counts the matching changes. Their size is exact if computing it takes few requests, and otherwise
        estimated."""
        count = yield from self._sum_up(fields, False)
        if not count.exact and count.count <= COUNT_EXACT_MAX:
            until = min(fields.get("until") or count.last_id, count.last_id)
            exact = yield from self._sum_up({**fields, "until": until}, True)
            count = dataclasses.replace(exact, last_id=count.last_id)
        return count

    def _sum_up(self, fields: Mapping[str, Any], exact: bool) -> Call[Count]:
        """Adds up the counts of several requests, each of which covers a part of the log. The first reply fixes the
        last id to count."""
        total = Count(0, 0, True, 0, 0)
        since, until, at_end = fields.get("since") or 0, fields.get("until") or 0, False
        while not at_end:
            part = yield self._read("estimate", {**fields, "since": since, "until": until, "exact": exact})
            if total.last_id == 0:
                last = part.get("last_id") or 0
                total = dataclasses.replace(total, first_id=part.get("first_id") or 0, last_id=last)
                until = min(until or last, last)
            total = Count(total.count + (part.get("count") or 0), total.bytes + (part.get("bytes") or 0),
                          total.exact and bool(part.get("exact")), total.first_id, total.last_id)
            at_end, reached = part.get("at_end") or False, part.get("scanned_to") or 0
            if not at_end and reached <= since:
                raise Refused("E_BAD_MESSAGE", "the node made no progress in its count")
            since = reached
        return total


# ---- queries ------------------------------------------------------------------------------------

def check_query(given: Mapping[str, Any]) -> Dict[str, Any]:
    """Validates the arguments of list(), count() and scan(), and returns them as request fields. Arguments that are
    None or False are omitted."""
    fields: Dict[str, Any] = {}
    for name, value in given.items():
        if value is None or value is False:
            continue
        if name in ("tags", "all_tags", "no_tags"):
            value = check_tags(name, value, True)
        elif name in ("since_time", "until_time", "at_time"):
            value = check_time(name, value)
        elif name in ("cursor", "before"):
            value = check_cursor(name, value)
        elif name == "block":
            name, value = "block_ms", check_seconds(name, value, 60)
        elif name in ("prefix", "after"):
            value = check_text(name, value, KEY_BYTES_MAX)
        elif name == "key":
            value = check_key(value)
        elif name == "bytes":
            value = check_number(name, value, BODY_BYTES_MAX)
        elif name in ("since", "until", "limit"):
            value = check_number(name, value)
        fields[name] = value
    starts = [name for name in ("since", "cursor", "before", "now", "oldest") if fields.get(name)]
    if len(starts) > 1:
        raise UsageError("%s: give only one of them" % " and ".join(starts))
    if "key" in fields and fields.get("prefix"):
        raise UsageError("key and prefix: give only one of them")
    if fields.get("current"):
        fields.update(current=True, latest=True, until=fields.get("until") or ID_MAX)
    return fields


def check_scan(prefix: Any, after: Any, limit: Any, at: Any) -> Dict[str, Any]:
    fields = check_query({"prefix": prefix, "after": after, "limit": limit})
    return {**fields, "verb": "scan"} if at is None else {**fields, **check_point(at)}


def check_history(key: Any, before: Any, limit: Any, headers_only: Any) -> Dict[str, Any]:
    return {"verb": "key_history", "key": check_key(key), "limit": check_number("limit", limit),
            "before": 0 if before is None else check_number("before", before), "headers_only": bool(headers_only)}


def check_watch(prefix: Any, cursor: Any, page_size: Any) -> Tuple[str, str, int]:
    return (check_text("prefix", prefix, KEY_BYTES_MAX), "" if cursor is None else check_cursor("cursor", cursor),
            check_number("page_size", page_size, PAGE_LIMIT_MAX))


def first_page(fields: Mapping[str, Any], most: int) -> Dict[str, Any]:
    """Returns the fields with `limit` set for one page. `most` is the limit for all remaining pages together, or 0 for
    no limit."""
    return {**fields, "limit": min(most or PAGE_LIMIT_MAX, PAGE_LIMIT_MAX)}


def waits_for_index(fields: Mapping[str, Any], page: Page) -> bool:
    """Returns True if a page of current values has not advanced, because the node is building its index."""
    if not fields.get("current") or page.at_end:
        return False
    cursor = cursor_parse(fields.get("cursor") or "")
    return page.scanned_to <= (cursor.id if cursor else fields.get("since") or 0)


def reversed_query(fields: Mapping[str, Any]) -> Optional[Dict[str, Any]]:
    """The last `limit` changes before a point may not fit into a page. For such a query, returns one that reads them
    newest first."""
    ends_at_point = fields.get("before") or fields.get("last") or fields.get("at_time")
    is_wanted = ends_at_point and fields.get("limit") and not fields.get("reverse") and "verb" not in fields
    return {**fields, "reverse": True} if is_wanted else None


def next_page(fields: Mapping[str, Any], page: Page) -> Optional[Dict[str, Any]]:
    """Returns the request fields for the next page, or None after the last page. A query with `last`, `before` or
    `at_time` has only one page, unless `reverse` makes it read backwards."""
    if fields.get("verb") == "key_history":
        return None if page.at_end else {**fields, "before": int(page.next or 1)}
    if fields.get("reverse"):
        # An empty page that makes no progress means that the earlier changes were trimmed. Fail, because the node would
        # return the same page forever.
        if not (page.at_start or page.changes) and page.prev == fields.get("before"):
            raise Truncated("E_TRUNCATED", "earlier changes were trimmed; the log begins at change %d" % page.first_id,
                            reply={"first_id": page.first_id})
        return None if page.at_start else {**fields, "before": page.prev}
    if page.at_end or fields.get("before") or fields.get("last") or fields.get("at_time"):
        return None
    more = {name: value for name, value in fields.items() if name not in ("since", "now")}
    return {**more, "after" if "verb" in fields else "cursor": page.next}


def check_consumer(consumer: Any, hold: Any) -> Tuple[str, int]:
    """Validates both arguments. Returns the consumer name, or an empty string, and `hold` rounded up to whole
    seconds."""
    if consumer is not None and not CONSUMER.fullmatch(check_text("consumer", consumer, 1 << 20)):
        raise UsageError(
            "consumer: %.60r must have 1 to 128 characters from a-z, A-Z, 0-9, '.', '_' and '-'" % consumer)
    if hold is not None and consumer is None:
        raise UsageError("hold: can be used only with a consumer")
    return consumer or "", 0 if hold is None else -(-check_seconds("hold", hold, 30 * 86400) // 1000)


def check_follow(consumer: Any, hold: Any, manual_ack: bool = False, **given: Any) -> Start:
    fields = check_query(given)
    name, hold_s = check_consumer(consumer, hold)
    if manual_ack and not name:
        raise UsageError("manual_ack: can be used only with a consumer")
    others = [other for other in fields if fields[other] and other not in ("checkpoint", "tags", "cursor")]
    if fields.get("checkpoint") and others:
        raise UsageError("checkpoint: it can be combined with tags, cursor, consumer and hold, but not with %s"
                         % others[0])
    terms = [tuple(fields.get(term) or ()) for term in ("tags", "all_tags", "no_tags")]
    return Start(terms[0], terms[1], terms[2], fields.get("since") or 0, fields.get("cursor") or "",
                 bool(fields.get("now")), name, hold_s, bool(fields.get("oldest")),
                 fields.get("key") or "", fields.get("prefix") or "", bool(fields.get("checkpoint")),
                 acks=ManualAck() if manual_ack else None)
