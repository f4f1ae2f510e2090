"""Compiles and runs the programs of docs/c.md. Each example replaces the function `run` of the first one."""
import os
import re

from kit.commands import command, output_of
from kit.files import text_of
from kit.harness import PATIENCE_S, ROOT, check, run_tool, wait_for
from kit.manual import blocks, compile_example
from kit.nodes import one_node
from kit.retention import trim_past

NAMES = ["hello", "counter", "watch", "follow", "order", "pipeline"]


def build(sandbox, node, name):
    sources = {re.match(r"/\* (\w+)\.c \*/", text).group(1): text for text in blocks("docs/c.md", "c")}
    check(list(sources) == NAMES, "the page has other programs than the tests run: %r" % list(sources))
    includes, _, rest = sources["hello"].partition("static enum ca_code run(")
    source = sources[name] if name == "hello" else includes + sources[name] + rest[rest.index("int main("):]
    return compile_example(source.replace("tcp://127.0.0.1:7600", node.places()["api"]),
                           os.path.join(sandbox.dir, name), "-Wall", "-Wextra", "-Werror", "-I", ROOT + "/client")


def start(sandbox, program):
    with open(program + ".out", "w") as out:
        return sandbox.run([program], stdout=out, stderr=out)


def wait_output(program, text):
    wait_for("the output %r" % text, lambda: text in text_of(program + ".out"), every=0.05)


def test_the_c_examples_write_and_read(sandbox):
    node = one_node(sandbox)
    check(output_of(build(sandbox, node, "hello")) == "lamp/7 is on\n", "hello has not read its lamp")
    check(output_of(build(sandbox, node, "order")) == "written as change 2\n", "order has not printed its id")
    check(output_of(build(sandbox, node, "pipeline")) == "200 of 200 written\n", "pipeline has lost results")
    command(node, "get", "sensor/199")
    counter = build(sandbox, node, "counter")
    for process in [sandbox.run([counter]) for _ in range(8)]:
        check(process.wait(PATIENCE_S) == 0, "counter exited with %d" % process.returncode)
    value = run_tool(node, "get", "counter", "--raw")[1]
    check(value.strip() == "8", "the counter is %r after 8 increments" % value)


def test_the_c_examples_watch_and_follow(sandbox):
    node = one_node(sandbox)
    watch, follow = build(sandbox, node, "watch"), build(sandbox, node, "follow")
    command(node, "put", "on", "--key", "flags/dark", "--tag", "lamps")
    start(sandbox, watch)
    follower = start(sandbox, follow)
    wait_output(watch, "reset\nset flags/dark on\nsynced 1\n")
    command(node, "delete", "flags/dark")
    wait_output(watch, "delete flags/dark\nsynced 2\n")
    wait_output(follow, "1 set flags/dark\n2 delete flags/dark\n")
    follower.terminate()
    check(follower.wait(PATIENCE_S) == 0, "follow exited with %d" % follower.returncode)

    command(node, "put", "no key", "--tag", "lamps")
    follower = start(sandbox, follow)
    wait_output(follow, "3 set \n")
    follower.terminate()
    follower.wait(PATIENCE_S)
    check(text_of(follow + ".out") == "3 set \n", "follow has not resumed: %r" % text_of(follow + ".out"))

    command(node, "put", "on", "--key", "lamp/1", "--tag", "lamps")
    output_of(build(sandbox, node, "pipeline"))
    trim_past(node, 4)
    check(start(sandbox, follow).wait(PATIENCE_S) == 1, "follow has skipped a trimmed change")
    wait_output(follow, "E_TRUNCATED")
