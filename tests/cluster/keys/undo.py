"""What `rollback --undo` refuses. The simulated fleet covers the jobs that are killed and repeated."""
from kit.files import write_files
from kit.keys import trim
from kit.shell import Shell, head, publish, same
from kit.stages import start_fleet, version


def publish_each(shell, *texts):
    return [publish(shell, write_files(shell.sandbox.dir + "/source", {"a": text}), "t/") for text in texts]


def test_an_undo_takes_effect_once_and_never_passes_another_write(sandbox):
    shell, undo = Shell(sandbox), ["rollback", "t/", "--yes", "--undo"]
    first, = publish_each(shell, "first")
    shell.fails(3, "no earlier version", *undo, first)
    good, bad = publish_each(shell, "good", "bad")
    shell.fails(10, "change %d" % bad, *undo, good)
    shell.fails(3, "is live", *undo, bad + 1)
    later = shell.put("other", "")
    for change in bad, bad, later:
        shell.run(*undo, change)
        same((shell.run("get", "t/a", "--raw"), head(shell)), ("good", later + 1))
    shell.run(*undo, later + 1, code=3)
    last, = publish_each(shell, "last")
    shell.fails(10, "change %d" % last, *undo, bad)
    shell.put("other", "")
    trim(shell.node)
    shell.fails(7, "trimmed", *undo, last)


def test_an_undo_of_a_failed_release_says_what_is_live(sandbox):
    fleet = start_fleet(sandbox, ["edge.canary"])
    fleet.publish(version("v2"))
    failed = fleet.publish(version("v3", "fails-health"), "--stages", "100%", "--bake", "0s", "--expect", "1", code=1)
    said = fleet.run("rollback", fleet.prefix, "--yes", "--undo", failed.stdout.split()[-1], code=3).stderr
    same("is live" in said, True)
    fleet.check_published("v1", "v2")
