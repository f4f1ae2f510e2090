"""Reading and writing whole files."""
import os
from pathlib import Path


def text_of(path):
    try:
        with open(path, errors="replace") as file:
            return file.read()
    except (FileNotFoundError, ProcessLookupError):  # the latter for a file in /proc
        return ""


def files_in(directory):
    return sorted(os.path.join(at, name) for at, _, names in os.walk(directory) for name in names)


def directory_in(sandbox, name):
    path = os.path.join(sandbox.dir, name)
    os.makedirs(path, exist_ok=True)
    return path


def write_files(directory, files):
    for name, data in files.items():
        path = Path(directory, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data if isinstance(data, bytes) else data.encode())
    return Path(directory)


def read_text(*path):
    with open(os.path.join(*path), encoding="utf-8", errors="replace") as file:
        return file.read()


def read_bytes(path):
    with open(path, "rb") as file:
        return file.read()


def write_file(path, content):
    """Writes a string or bytes, and returns the path."""
    with open(path, "wb") as file:
        file.write(content.encode() if isinstance(content, str) else content)
    return path
