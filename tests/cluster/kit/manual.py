"""Reads the examples of the manual."""
import os
import re

from kit.commands import execute
from kit.files import read_text
from kit.harness import ROOT


def blocks(page, language):
    """Returns the code of each block in this language, however the block is marked."""
    return re.findall(r"^```%s(?: [^\n]*)?\n(.*?)^```" % language, read_text(ROOT, page), re.S | re.M)


def compile_example(source, path, *flags):
    """Builds a C program with the library, and returns its path."""
    execute("gcc", *flags, "-I", ROOT, "-x", "c", "-", "-x", "none", os.path.join(ROOT, "build/plain/libinternal.a"),
            "-fno-lto", "-lczmq", "-lzmq", "-lsodium", "-lm", "-pthread", "-o", path,
            input=source, code=0)
    return path
