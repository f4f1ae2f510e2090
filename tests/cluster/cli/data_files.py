"""Dumps and data as editors, pipes and other programs leave them."""
import hashlib
import json
import os
import re
import struct
import subprocess

from kit.commands import CHANGEAGENT, check_exit, command
from kit.files import write_file
from kit.harness import PATIENCE_S, check, put_until_done, run_tool
from kit.nodes import one_node


def rounded(lines):
    """The lines as a program writes them again that keeps numbers as doubles."""
    return re.sub(rb'(?<="ts":)\d+', lambda number: b"%d" % float(number[0]), lines)


def change_from(seconds):
    """A dump of one change of this time, with the hash that it must have."""
    covered = b"\0" * 32 + struct.pack("<9Q", 1, seconds * 10**9, 0, 0, 0, 0, 0, 0, 1) + b"x"
    change = {"id": 1, "ts": seconds * 10**9, "type": 0, "tags": [], "data": "x",
              "hash": hashlib.blake2b(covered, digest_size=32).hexdigest()}
    return json.dumps(change).encode() + b"\n"


def test_dumps_are_loaded_as_other_programs_leave_them(sandbox):
    source, target = one_node(sandbox), one_node(sandbox)
    for number in range(5):
        put_until_done(source.places()["api"], "change %d" % number)
    path = write_file(os.path.join(sandbox.dir, "dump.ndjson"), b"\0" * (1 << 20))  # the largest there may be
    command(source, "put", "--key", "large", "--tag", "a", "--file", path)
    whole = run_tool(source, "dump")[1].encode()
    lines = whole.splitlines(True)
    older = re.sub(rb'"time":"[^"]*",', b"", whole)

    def load(content, *bounds):
        write_file(path, content)
        code, _, text = run_tool(target, "load", path, *bounds)
        return code, text

    for what, content, words in (
            ("edited", whole.replace(b"change 2", b"change Z"), ("line 3", "edited")),
            ("rounded, without its time", rounded(older), ("line 1", "rounded", "salvage")),
            ("Latin-1", whole.replace(b"change 2", b"\xe4nderung"), ("line 3", "not UTF-8")),
            ("of another system", b'{"key":"a","value":1}\n', ("line 1", "put --lines")),
            ("of a clock that is ahead", change_from(4 * 10**9), ("clock", "2096-10-02")),
            ("empty", b"", ("no change",)),
            ("a line without end", lines[0] + b"x" * (9 << 20), ("line 2", "bytes"))):
        code, text = load(content)
        check(code == 1 and all(word in text for word in (path, *words)), "%s: code %d, %s" % (what, code, text))
        check("empty cluster" not in text, "%s: the cluster is empty: %s" % (what, text))
    code, text = load(whole, "--until-time", "2026-01-01")
    check(code == 1 and "0 changes" in text, "a restore that brings nothing: code %d, %s" % (code, text))
    code, _, text = run_tool(target, "load", sandbox.dir)
    check(code == 2 and "repeat" not in text, "no archive: code %d, %s" % (code, text))

    saved = b"\xef\xbb\xbf" + rounded(whole).replace(b"\n", b"\r\n") + b"\r\n"
    code, text = load(saved)
    check(code == 0 and "up to id 6" in text, "saved by an editor: code %d, %s" % (code, text))
    check(run_tool(target, "dump")[1].encode() == whole, "it is another log")
    put_until_done(target.places()["api"], "one more")
    check_exit(target, "dump", "--file", path, code=0, says=["1 changes, up to id 7"])


def test_a_load_says_what_will_not_be_kept(sandbox):
    node, path = one_node(sandbox), os.path.join(sandbox.dir, "old.ndjson")
    write_file(path, change_from(10**9))
    check(run_tool(node, "cluster", "config", "set", "retention.min_age_s=86400")[0] == 0, "set")
    check_exit(node, "load", path, code=0, says=["2001-09-09", "retention.min_age_s=86400"])


def test_lines_become_changes_as_they_come(sandbox):
    node = one_node(sandbox)
    api = node.places()["api"]

    def put(content, *words):
        done = subprocess.run([CHANGEAGENT, "put", "-e", api, *words], input=content, capture_output=True, check=False,
                              timeout=PATIENCE_S)
        return done.returncode, done.stderr.decode()

    def data(count):
        lines = run_tool(node, "list", "--last", str(count), "-o", "ndjson")[1].splitlines()
        return [json.loads(line)["data"] for line in lines]

    with subprocess.Popen([CHANGEAGENT, "put", "-e", api, "--lines"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as writer:
        writer.stdin.write(b"first\n")
        writer.stdin.flush()
        check(writer.stdout.readline() == b"1\n", "the first line waits for the second")
        writer.stdin.close()
        check(writer.wait(PATIENCE_S) == 0, "code %r" % writer.returncode)
    code, text = put(b"\xef\xbb\xbfon\r\noff\r\n", "--lines")
    check(code == 0 and data(2) == ["on", "off"], "lines of Windows: %r, %s" % (data(2), text))
    code, text = put(b"a\n" + b"x" * 2000000 + b"\nb\n", "--lines")
    check(code == 2 and data(2) == ["a", "b"], "around a line that is too long: %r, code %d" % (data(2), code))
    check(all(word in text for word in ("line 2", "2000000", "1048576")), text)
    code, text = put(b"from stdin", "-")
    check(code == 0 and data(1) == ["from stdin"], "put -: %r, %s" % (data(1), text))
    code, text = put(b"", "--file", "missing.json")
    check(code == 2 and "missing.json" in text, "code %d, %s" % (code, text))
    check(run_tool(node, "cluster", "config", "set", "limits.change_bytes=1024")[0] == 0, "set")
    code, text = put(b"x" * 2000)
    check(code == 1 and "2000 bytes" in text and "1024" in text, "over the cluster's limit: code %d, %s" % (code, text))
