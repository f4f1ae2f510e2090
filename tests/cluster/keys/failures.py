"""What `watch`, `lock` and conditions on prefixes report when they cannot do their job."""
import os

from kit.harness import PATIENCE_S, check
from kit.locks import start_lock, touch, wait_error, wait_file
from kit.shell import Shell


def test_watch_and_lock_say_which_node_they_wait_for(sandbox):
    shell = Shell(sandbox)
    shell.node.kill()
    start_lock(sandbox, [shell.node], "true")
    sandbox.run(shell.argv + ["watch", "--once", "--timeout", "600000"], stderr=os.path.join(sandbox.dir, "watch.err"))
    shell.fails(4, "--timeout", "watch", "--once", "--timeout", 300)
    for name in "lock.err", "watch.err":
        wait_error(sandbox, "waits: " + shell.node.places()["api"], name)


def test_lock_fails_if_its_key_was_deleted_after_the_last_renewal(sandbox):
    shell = Shell(sandbox)
    holder = start_lock(sandbox, [shell.node], "touch held; while [ ! -e finish ]; do sleep 0.01; done", "--ttl", "1h")
    wait_file(sandbox, "held")
    shell.run("delete", "job")
    touch(sandbox, "finish")
    check(holder.wait(PATIENCE_S) == 4, "lock exited with %r" % holder.returncode)
    wait_error(sandbox, "another client has changed it")


def test_a_watch_cursor_with_a_wrong_hash_is_named(sandbox):
    shell = Shell(sandbox)
    shell.put("k", "1")
    cursor = shell.rows("watch", "--once")[-1]["cursor"]
    wrong = cursor[:-1] + ("1" if cursor[-1] == "0" else "0")
    for _ in "at the head", "before the head":
        shell.fails(1, "E_HISTORY: the hash in the cursor", "watch", "--once", "--cursor", wrong)
        shell.put("k", "2")


def test_a_condition_on_a_prefix_fails_for_an_id_above_the_head(sandbox):
    shell = Shell(sandbox)
    head = shell.put("f/a", "1")
    shell.fails(10, "no change %d" % (head + 1), "put", "x", "--if-prefix", "f/=%d" % (head + 1))
    check(shell.put("f/a", "2", "--if-prefix", "f/=%d" % head) == head + 1, "the failed put was written")
