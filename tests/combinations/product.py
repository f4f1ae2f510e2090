"""The built checkouts that are tested, and what all seeds of a run share: the C consumer and the certificates."""
import glob
import importlib
import logging
import os
import shutil
import subprocess
import sys

from kit.files import read_text
from kit.harness import ROOT, check, tool
from kit.releases import level_of
from model import KEY_PREFIX

HERE = os.path.dirname(os.path.realpath(__file__))
PYTHON = "/usr/bin/python3"
LIBRARIES = "-lczmq -lzmq -lsodium -lsqlite3 -lcurl -ljansson -lm".split()
KEY_CLIENT = "keys"
LEVEL_CROSSINGS, LEVEL_MARKS = 12, 14


def run(*argv, codes=(0,), **more):
    done = subprocess.run(argv, capture_output=True, text=True, check=False, timeout=300, **more)
    check(done.returncode in codes,
          "%s exited with code %d: %s" % (" ".join(argv), done.returncode, done.stderr[-600:]))
    return done.stdout


def knows_current(root: str) -> bool:
    return any("FLAG(list, current," in read_text(path)
               for path in glob.glob(os.path.join(root, "protocol", "**", "messages.def"), recursive=True))


def node_has_sqlite(root: str) -> bool:
    script = "import(process.argv[1]).then((module) => module.loadSqlite())"
    argv = ["node", "-e", script, os.path.join(root, "build", "node", "checkpoint_file.js")]
    return subprocess.run(argv, capture_output=True, check=False, timeout=300).returncode == 0


class Product:
    def __init__(self, checkout, nodes, libraries, directory):
        """`nodes` replaces the checkout for the servers and the operator's commands, and `libraries` for all clients.
        An earlier release in one of these two places is excused from what it does not promise."""
        self.root, self.dir = os.path.abspath(libraries or checkout or ROOT), directory
        nodes_root = os.path.abspath(nodes or checkout or ROOT)
        tool.BIN = os.path.join(nodes_root, "build", "bin")
        self.command, self.operator_command = self.program("changeagent"), os.path.join(tool.BIN, "changeagent")
        self.level = level_of(nodes_root)
        self.accepts_positions = self.level >= LEVEL_MARKS
        self.marks_positions = not nodes or self.level >= LEVEL_MARKS
        self.tells_fork_id = not libraries or level_of(self.root) >= LEVEL_MARKS
        self.proves_positions = self.marks_positions and self.tells_fork_id
        self.reads_current = knows_current(nodes_root) and knows_current(self.root)
        self.node_has_sqlite = node_has_sqlite(self.root)
        self.c_consumer = os.path.join(directory, "consumer")
        self.authority = os.path.join(directory, "ca")
        # Python would otherwise compile the library at each start.
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith(("CHANGEAGENT_", "PYTHON"))}
        self.environment.update(PYTHONPATH=os.path.join(self.root, "client", "python"), TMPDIR=directory,
                                PYTHONPYCACHEPREFIX=os.path.join(directory, "bytecode"))
        self.follow_help = run(self.command, "follow", "--help")
        self.has_keys = os.path.exists(os.path.join(self.root, "protocol", "log", "watch_position.h"))  # watches, TTLs
        self.has_crossings = min(self.level, level_of(self.root)) >= LEVEL_CROSSINGS
        self.has_copies = os.path.exists(os.path.join(self.root, "docs", "sync.md"))  # and mirrors
        sys.path.insert(0, self.environment["PYTHONPATH"])
        logging.getLogger("changeagent").addHandler(logging.NullHandler())

    @property
    def library(self):
        """The Python library of this checkout."""
        return importlib.import_module("changeagent")

    def program(self, name):
        return os.path.join(self.root, "build", "bin", name)

    def prepare(self, clients):
        """`clients`: name -> the arguments of `authority sign` after the folder."""
        self.build_c_consumer()
        run(PYTHON, "-c", "import asyncio, changeagent, json", env=self.environment)
        run(self.command, "authority", "new", self.authority)
        run(self.command, "authority", "sign", self.authority, "server", "n1", "n2", "n3")
        if self.has_keys:
            importlib.import_module("changeagent")  # once, before the seeds are forked
            run(self.command, "authority", "sign", self.authority, "client", KEY_CLIENT, "--read-keys", KEY_PREFIX,
                "--write-keys", KEY_PREFIX, "--write", "shop/*")
            shutil.copy(os.path.join(self.authority, KEY_CLIENT + ".cred"), self.certificate(KEY_CLIENT, 0, 0))
        for name, words in clients.items():
            for key in (0, 1):
                for renewal in (0, 1):
                    flags = ["--for", "%dd" % (100 + renewal)] + (["--new-key"] if key and not renewal else [])
                    run(self.command, "authority", "sign", self.authority, *words, *flags)
                    shutil.copy(os.path.join(self.authority, name + ".cred"), self.certificate(name, key, renewal))

    def certificate(self, name, key, renewal):
        return os.path.join(self.dir, "%s-%d-%d.cred" % (name, key, renewal))

    def build_c_consumer(self):
        sources = [path for folder in ("client/c", "protocol", "common")
                   for path in glob.glob(folder + "/**/*.c", root_dir=self.root, recursive=True)]
        objects = [os.path.join(self.root, "build", "plain", path[:-2] + ".o") for path in sources]
        run("gcc", "-std=gnu17", "-D_GNU_SOURCE", "-Wall", "-Wextra", "-Werror", "-fno-lto", "-pthread",
            *([] if self.has_keys else ["-DWITHOUT_KEYS"]),
            "-I", self.root, os.path.join(HERE, "consumer.c"), *objects, "-Wl,--as-needed", *LIBRARIES,
            "-o", self.c_consumer)
