"""What the token of a page gets, how --new-token edits the file, and the compression of copies."""
import json
import os
import zlib

from kit.changes import write
from kit.commands import execute
from kit.files import read_text, write_file
from kit.gateway import Gateway, read_until, send
from kit.harness import check, wait_for
from kit.issuer import bearer
from kit.live import GATEWAY, sign
from kit.nodes import one_node, wait_level

RIGHTS = "--read", "shop/{tenant}/*", "--read-keys", "shop/{tenant}/", "--write-keys", "shop/{tenant}/", "--write", \
    "shop/{tenant}/*", "--report-as", "app.{tenant}"


def add_line(path, name, *flags, code=0):
    done = execute(GATEWAY, "--new-token", name, *flags, "--tokens", path, code=code)
    return done.stdout.strip() if code == 0 else done.stderr


def start(sandbox, *flags):
    node, path = wait_level(one_node(sandbox)), sandbox.dir + "/tokens"
    headers = bearer(sign(add_line(path, "app/{tenant}", *RIGHTS, *flags), tenant="a"))
    return node, Gateway(sandbox, [node], "--tokens", path), headers


def row(name, data=None, tenant="a"):
    return {"key": "shop/a/" + name, "tags": ["shop/%s/rows" % tenant],
            **({"data": data} if data else {"delete": True})}


def events_until_live(gateway, headers, last_id=""):
    with send(gateway, "/follow?current=true", {**headers, "Last-Event-ID": last_id}) as line:
        text = read_until(line, "event: live")
        return text + ("" if text.endswith("}\n\n") and "\n\n" in text.partition("event: live")[2]
                       else read_until(line, "}\n\n"))


def test_no_route_and_no_old_id_gives_a_page_an_old_value(sandbox):
    node, gateway, headers = start(sandbox)
    write(node, row("moved", "1"), row("back", "1"))
    old_id = events_until_live(gateway, headers).rpartition("id: ")[2].split()[0]
    write(node, *(row(name, "SECRET") for name in ("deleted", "changed", "moved", "back")))
    write(node, {"tags": ["shop/a/rows"], "data": "SECRET"}, dict(row("deleted"), data="SECRET"),
          row("changed", "2"), row("moved", "2", "b"), row("back"))
    write(node, row("moved", "3", "c"), row("back", "2", "b"))
    cursor, suffix = old_id.split("~", 1)
    for number in range(14):
        parts = cursor.split(".")
        forged = ".".join([*parts[:3], str(number), *parts[4:]]) + "~" + suffix.split("~")[0] + "~0~0"
        check("SECRET" not in events_until_live(gateway, headers, forged), "from change %d" % number)
    changes = [json.loads(line[6:]) for line in events_until_live(gateway, headers, old_id).splitlines()
               if line.startswith('data: {"_id')]
    check({one["key"][7:]: None if one.get("delete") else one["data"] for one in changes} ==
          {"deleted": None, "changed": 2, "moved": None, "back": None}, changes)

    routes = json.loads(gateway.ask("GET", "/openapi.json")[2])["paths"]
    queries = ("", "oldest=true", "prefix=shop/a/", "prefix=shop/a/&at=6", "at=6", "key=shop/a/deleted",
               "key=shop/a/changed&id=4", "prefix=shop/a/&from=6", "prefix=shop/a/&to=6", "consumer=app.a", "text=a")
    served = set()
    for path in filter(lambda path: "get" in routes[path], routes):
        for query in queries:
            filled = path.partition("{")[0] + ("" if "{" not in path else "4" + path.partition("}")[2]
                                               if path.startswith("/changes") else "shop/a/deleted")
            status, _, body = gateway.ask("GET", filled + "?" + query, None, headers, seconds=10)
            check(b"SECRET" not in body, filled + "?" + query)
            served |= {path} if status == 200 and gateway.ask("GET", filled + "?" + query)[0] == 401 else set()
    check(served == {"/keys", "/token"}, served)
    for method, path in ("GET", "/changes"), ("GET", "/v1/kv/shop/a/changed"), \
            ("POST", "/rollback?prefix=shop/a/&to=6&base=12&history=0"):
        status, _, body = gateway.ask(method, path, None, headers)
        check(status == 403 and b"--history" in body, (path, status, body))
    for path in "/keys/shop/a/changed", "/value?key=shop/a/changed":
        check(gateway.ask("GET", path, None, headers)[0] == 200, path)
    gateway.json("POST", "/changes", json.dumps(row("new", "1")), headers)


def test_a_line_with_history_reads_the_log(sandbox):
    node, gateway, headers = start(sandbox, "--history")
    write(node, row("k", "old"), row("k"))
    check(b"old" in gateway.ask("GET", "/changes?oldest=true", None, headers)[2], "no history")


def test_a_new_token_replaces_its_line_and_keeps_the_owner_and_mode(sandbox):
    path = write_file(sandbox.dir + "/real", "\ufeff# mine\r\n")
    os.symlink(path, link := sandbox.dir + "/tokens")
    os.chown(path, 12, 34)
    os.chmod(path, 0o644)
    first = add_line(link, "ci", "--read", "*")
    check("chmod" in add_line(link, "app/{tenant}", *RIGHTS, code=1), "a secret for everyone")
    os.chmod(path, 0o640)
    secrets = [add_line(link, name, "--read", "shop/{tenant}/*") for name in ("app/{tenant}", "admin/{tenant}")]
    check("--claim" in add_line(link, "app/{tenant}/x", *RIGHTS, code=1), "a line that no token reaches")
    gateway = Gateway(sandbox, [one_node(sandbox)], "--tokens", link)

    def status(token):
        return gateway.ask("GET", "/token", None, bearer(token))[0]
    check([status(first), status(sign(secrets[0], tenant="a")), status(sign(secrets[1], tenant="a", iss="admin")),
           status(sign(secrets[0], tenant="a", iss="admin"))] == [200, 200, 200, 401], "")
    second = add_line(link, "ci", "--read", "*")
    wait_for("the reload", lambda: status(second) == 200 and status(first) == 401, every=0.1)
    facts, names = os.stat(path), [line.split()[0] for line in read_text(path).splitlines()]
    check((facts.st_uid, facts.st_gid, facts.st_mode & 0o777) == (12, 34, 0o640) and os.path.islink(link), facts)
    check(names == ["#", "ci", "app/{tenant}", "admin/{tenant}"] and secrets[0] not in gateway.said(), names)


def test_a_copy_is_compressed_and_each_part_can_be_read_at_once(sandbox):
    node, gateway, headers = start(sandbox)
    for first in range(0, 3000, 1000):
        write(node, *(row(str(number), '{"name": "row %d"}' % number) for number in range(first, first + 1000)))
    decoder, text, size = zlib.decompressobj(31), b"", 0
    with send(gateway, "/follow?current=true", {**headers, "Accept-Encoding": "br, gzip;q=0.5"}) as line:
        reply = line.makefile("rb")
        check(b"Content-Encoding: gzip\r\n" in list(iter(reply.readline, b"\r\n")), "no gzip")
        for end in b"event: live", b"x" * 200000:
            while end not in text:
                size += len(part := reply.read1(1 << 16))
                text += decoder.decompress(part)
                check(part, "the stream has ended")
            check(end[0:1] == b"x" or size < len(text) / 6, "%d of %d bytes" % (size, len(text)))
            write(node, row("large", "x" * 200000))
        gateway.process.terminate()
        decoder.decompress(reply.read())
    check(decoder.eof and text.count(b'"name"') == 3000, "the stream is not whole")
    gateway.process.wait()
    gateway.start()
    with send(gateway, "/follow?current=true", {**headers, "Accept-Encoding": "gzip;q=0"}) as line:
        read_until(line, "event: reset")
