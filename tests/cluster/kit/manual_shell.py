"""Runs the examples of a page in one shell.

Every command must succeed. A `text` block lists lines that the block before it must print, in that order; `…` matches
anything, and the amount of whitespace does not matter. The shell has its own network, because the pages use fixed
ports, and its own process ids, so that everything it starts ends with it.
"""
import os
import re
import subprocess

from kit.files import read_text, write_file
from kit.harness import ROOT, Failed, Skipped, check, tool, wait_for

# These only read, and may briefly show an earlier state, so a block of them is repeated until its output is right.
READS = re.compile(r"curl |changeagent (get|history|status|doctor) ")


def steps_of(page, without=" fragment"):
    """The language, the code and the expected output of each example whose mark lacks `without`."""
    steps = []
    for language, mark, code in re.findall(r"^```(\w*)([^\n]*)\n(.*?)^```", read_text(ROOT, page), re.S | re.M):
        check(language in ("sh", "python", "text", "mermaid"), "%s has a block that is not run: %s" % (page, code))
        if language == "text":
            steps[-1][2] += code
        elif language != "mermaid" and mark != " fragment" and without not in mark:
            steps.append([language, code, ""])
    return steps


def shows(output, expected):
    lines = (" ".join(line.split()) for line in output.splitlines())
    patterns = (".*".join(map(re.escape, " ".join(line.split()).split("…"))) for line in expected.splitlines())
    return all(any(re.fullmatch(pattern, line) for line in lines) for pattern in patterns)


class Shell:
    """Starts in a directory that looks like the source tree."""

    def __init__(self, sandbox):
        unshare = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
        if subprocess.run(unshare + ["true"], capture_output=True, check=False).returncode != 0:
            raise Skipped("only root creates namespaces")
        self.dir, self.count = sandbox.dir, 0
        os.mkdir(os.path.join(self.dir, "build"))
        for name, target in ("build/bin", tool.BIN), ("client", ROOT + "/client"), ("scripts", ROOT + "/scripts"), \
                ("docs", ROOT + "/docs"):
            os.symlink(target, os.path.join(self.dir, name))
        environment = {"PATH": "/usr/bin:/bin", "TMPDIR": self.dir, "PYTHONDONTWRITEBYTECODE": "1",
                       "CHANGEAGENT_BIN": tool.BIN}
        self.process = sandbox.run(unshare + ["bash", "-e", "-o", "pipefail"], cwd=self.dir, env=environment, text=True,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.play("sh", "PATH=$PATH:/usr/sbin ip link set lo up", "")

    def run(self, program, code):
        """Returns the exit code and the output. If code that is run with `source` fails, the shell exits."""
        self.count += 1
        path = write_file(os.path.join(self.dir, "step%d" % self.count), code)
        on_failure = "" if program == "source" else " || exit_code=$?"
        print("exit_code=0; %s '%s' </dev/null >'%s.out' 2>&1%s; echo $exit_code" % (program, path, path, on_failure),
              file=self.process.stdin, flush=True)
        return int(self.process.stdout.readline() or 1), read_text(path + ".out")

    def play(self, language, code, expected):
        only_reads = all(map(READS.match, code.splitlines()))
        program = "/usr/bin/python3" if language == "python" else "bash -e" if only_reads else "source"
        results = []

        def is_right():
            results.append(self.run(program, code))
            return results[-1][0] == 0 and shows(results[-1][1], expected)
        try:
            wait_for("the output", is_right, every=0.1, seconds=30 if only_reads else 0)
        except Failed as failed:
            raise Failed("\n%s\nExpected:\n%s\nGot exit code %d and:\n%s" % (code, expected, *results[-1])) from failed
