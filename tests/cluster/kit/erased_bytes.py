"""Searches the files of a running node for values that should be erased."""
import contextlib
import os
import pathlib


def files_with(directory: str, values: list[bytes]) -> list[str]:
    found = []
    for parent, _, names in os.walk(directory):
        for path in (pathlib.Path(parent, name) for name in names):
            with contextlib.suppress(FileNotFoundError):
                content = path.read_bytes() if path.is_file() else b""
                if any(value in content for value in values):
                    found.append(str(path))
    return found
