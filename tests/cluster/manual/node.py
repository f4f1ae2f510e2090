"""The examples of docs/node.md with deletions, bursts and a trimmed log. Only their addresses are replaced."""
import json
import os
import re
import subprocess
import time
import urllib.request

from kit.backups import backup, restore_in_place
from kit.changes import must_put
from kit.checkpoints import Maker
from kit.consumers import places, wait_position
from kit.files import directory_in, read_text, write_file
from kit.harness import PATIENCE_S, ROOT, check, put_map, read_json, status, tool, wait_for
from kit.manual import blocks
from kit.node_library import plain_node
from kit.nodes import wait_level

# The steps that the page describes under "Errors".
OUTCOME = """\
import { writeFileSync } from "node:fs";
import { Client, OutcomeOpen } from "changeagent";

const client = new Client("tcp://10.0.0.1:7600");
const write = await client.newWrite();
writeFileSync("write.json", JSON.stringify(write));   // put() and outcome() accept what JSON.parse() returns
try {
  await client.put("paid", { key: "order/1", write, deadline: 5000 });
} catch (error) {
  if (!(error instanceof OutcomeOpen)) throw error;
  console.log((await client.outcome(write, { abort: true })).id);     // throws TimedOut if it was not done
} finally {
  await client.close();
}
"""
# The pipeline that the page describes under "Batches".
PIPELINE = r"""
import { appendFile } from "node:fs/promises";
import { Readable, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { Client } from "changeagent";

const client = new Client("tcp://10.0.0.1:7600");
const follower = client.follow({ tags: ["orders"], consumer: "files", manualAck: true });
const write = (change, _, done) => save(change).then(done, done);
async function save(change) {
  await appendFile("orders.txt", change.json().item + "\n");
  follower.ack(change);
}
try {
  await pipeline(Readable.from(follower), new Writable({ objectMode: true, write }));
} finally {
  await follower.close();                             // stores what was acknowledged meanwhile
  await client.close();
}
"""


class Examples:
    """The examples as files in a directory in which the library is installed."""

    def __init__(self, sandbox):
        self.sandbox, self.node = sandbox, plain_node(sandbox)
        self.api, self.lamps = self.node.places()["api"], {}
        self.port = tool.free_ports(1)[0]
        os.mkdir(os.path.join(sandbox.dir, "node_modules"))
        os.symlink(ROOT, os.path.join(sandbox.dir, "node_modules", "changeagent"))
        texts = [*blocks("docs/node.md", "js")[:-1], read_text(ROOT, "docs/examples/lamps.mjs"), OUTCOME, PIPELINE]
        names = "read", "flags", "watch", "batches", "checkpoint", "follow", "outcome", "pipeline"
        for name, text in zip(names, texts, strict=True):
            write_file(os.path.join(sandbox.dir, name + ".mjs"),
                       re.sub(r"tcp://10\.0\.0\.\d:7600", self.api, text).replace("8080", str(self.port)))

    def start(self, name):
        return self.sandbox.run(["node", name + ".mjs"], cwd=self.sandbox.dir, stdout=subprocess.PIPE, text=True)

    def run(self, name):
        process = self.start(name)
        output = process.communicate()[0]
        check(process.returncode == 0, "%s exited with %d" % (name, process.returncode))
        return output

    def put(self, changes):
        return must_put(self.api, {"changes": changes})["id"]

    def set_lamps(self, states):
        """A state of None deletes the lamp."""
        self.put([{"key": key, "tags": ["lamps"], **({"delete": True} if state is None else {"data": state})}
                  for key, state in states.items()])
        self.lamps = {key: state for key, state in {**self.lamps, **states}.items() if state is not None}

    def trim(self):
        first_id = self.put([{"key": "door", "tags": ["doors"], "data": "open"}] * 10)
        put_map(self.api, {"retention.min_records": 10}, settings=True)
        wait_for("a trim", lambda: status(self.node)["first_id"] == first_id)
        put_map(self.api, {"retention.min_records": 0}, settings=True)

    def wait_for_copy(self, follower):
        path = os.path.join(self.sandbox.dir, "lamps.json")

        def is_copied():
            check(follower.poll() is None, "the follower exited with %s" % follower.returncode)
            return os.path.exists(path) and read_json(path).get("lamps") == self.lamps
        wait_for("the lamps in lamps.json", is_copied, every=0.1)

    def ask_flag(self, service, name):
        def ask():
            check(service.poll() is None, "the flag service exited with %s" % service.returncode)
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            try:
                with direct.open("http://127.0.0.1:%d/%s" % (self.port, name), timeout=PATIENCE_S) as reply:
                    return json.load(reply)
            except OSError:
                return None
        return wait_for("the flag service", ask, every=0.05)


def stop(follower):
    follower.terminate()
    check(follower.wait(PATIENCE_S) == 0, "the follower exited with %s" % follower.returncode)


def test_node_example_follows_deletions_bursts_and_trims(sandbox):
    examples = Examples(sandbox)
    examples.set_lamps({"lamp/1": "on", "lamp/2": "on", "cursor": "on", "__proto__": "on"})
    examples.trim()
    follower = examples.start("follow")  # for the first time, on a trimmed log
    examples.wait_for_copy(follower)
    examples.put([{"tags": ["lamps"], "data": "a change without a key"}])
    for burst in range(20):
        examples.set_lamps({"lamp/%d" % (100 + burst * 500 + n): "state %d" % burst for n in range(1000)})
    examples.set_lamps({"lamp/1": None})
    examples.wait_for_copy(follower)
    stop(follower)
    examples.set_lamps({"lamp/2": None, "lamp/3": "on"})
    examples.trim()
    follower = examples.start("follow")  # it has missed a deletion
    examples.wait_for_copy(follower)
    examples.set_lamps({"lamp/3": "off"})
    examples.wait_for_copy(follower)
    stop(follower)


def test_node_example_rebuilds_its_copy_after_a_restore(sandbox):
    examples, saved = Examples(sandbox), os.path.join(sandbox.dir, "backup")
    examples.set_lamps({"lamp/1": "on"})
    check(backup(examples.node, saved)[0] == 0, "the backup has failed")
    examples.set_lamps({"lamp/1": "off", "lamp/2": "on"})
    follower = examples.start("follow")
    examples.wait_for_copy(follower)
    restore_in_place(sandbox, examples.node, saved)
    examples.lamps = {"lamp/1": "on"}
    examples.wait_for_copy(follower)


def test_node_examples_read_and_write_on_a_trimmed_log(sandbox):
    examples = Examples(sandbox)
    examples.set_lamps({"lamp/1": "on", "lamp/2": "on"})
    examples.trim()
    examples.set_lamps({"lamp/1": None})
    lines = examples.run("read").splitlines()
    check(len(lines) == 3 and lines[0] == "on" and lines[2].endswith("lamp/1 (deleted)"), "%r" % lines)
    wait_level(examples.node)
    check("'flags/stop': 'yes'" in examples.run("watch"), "the watch has not printed its copy")
    examples.run("outcome")
    check(int(read_json(os.path.join(sandbox.dir, "write.json"))["born"]) > 0, "the write was not stored")


def test_node_flag_service_starts_from_its_file_without_the_cluster(sandbox):
    examples, path = Examples(sandbox), os.path.join(sandbox.dir, "flags.cache")
    wait_level(examples.node)
    examples.put([{"key": "flags/dark", "data": "on"}])
    began = time.time()
    service = examples.start("flags")
    check(examples.ask_flag(service, "dark")["value"] == "on", "the flag is missing")
    wait_for("the file", lambda: os.path.exists(path), every=0.05)
    service.kill()
    service.wait()
    examples.node.kill()
    stopped = time.time()
    service = examples.start("flags")
    check("value" not in examples.ask_flag(service, "light"), "a flag that does not exist has a value")
    least = time.time() - stopped
    flag = examples.ask_flag(service, "dark")
    check(flag["value"] == "on" and least - 0.01 <= flag["age"] <= time.time() - began + 0.01, "%r" % flag)


def test_node_example_starts_from_a_checkpoint(sandbox):
    examples = Examples(sandbox)
    examples.set_lamps({"lamp/1": "on", "lamp/2": "on"})
    examples.set_lamps({"lamp/1": None})
    Maker(sandbox, [examples.node], "maker", directory_in(sandbox, "store")).must("checkpoint_listed")
    output = examples.run("checkpoint")
    check(output == "{ 'lamp/2': 'on', 'lamp/stop': 'yes' }\n", output)


def test_a_pipeline_resumes_at_the_change_that_failed(sandbox):
    examples = Examples(sandbox)
    examples.put([{"tags": ["orders"], "data": json.dumps({"item": number}) if number != 3 else "not JSON"}
                  for number in range(1, 41)])
    for _ in range(2):
        check(examples.start("pipeline").wait(PATIENCE_S) == 1, "the pipeline has not failed")
        check(places(examples.node)["files"][0] == 2, repr(places(examples.node)))
    check(read_text(sandbox.dir, "orders.txt") == "1\n2\n", read_text(sandbox.dir, "orders.txt"))


def test_a_kill_inside_a_batch_loses_nothing(sandbox):
    examples, path = Examples(sandbox), os.path.join(sandbox.dir, "orders.txt")
    orders = [{"tags": ["orders"], "data": json.dumps({"item": "%04000d" % number})} for number in range(1, 41)]
    examples.put(orders)
    os.mkfifo(path)  # the batch does not fit into the pipe, so the program cannot finish it
    process = examples.start("batches")
    with open(path, "rb", buffering=0) as pipe:
        check(pipe.read(1) == b"0", "the batch has not begun")
        process.kill()
        process.wait()
    os.remove(path)
    examples.start("batches")
    wait_position(examples.node, "files", 40)
    check([int(line) for line in read_text(path).split()] == list(range(1, 41)), "a change is lost")
