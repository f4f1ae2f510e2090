"""Gets credentials from the credential_process of an AWS profile. Error messages never include the output of that
command."""
from __future__ import annotations

import contextlib
import datetime
import json
import os
import re
import shlex
import signal
import subprocess
import threading
import time
from typing import List, Tuple

LIMIT_S, POLL_S, COMMAND_MAX, OUTPUT_MAX = 30, 0.02, 4096, 32768


class Failed(Exception):
    def __init__(self, what: str) -> None:
        super().__init__("credential_process " + what)


def _split(command: str) -> List[str]:
    with contextlib.suppress(ValueError):
        if len(os.fsencode(command)) <= COMMAND_MAX:
            return shlex.split(command)
    raise Failed("must be a command of at most 4096 bytes with matching quotes")


def _collect(process: subprocess.Popen[bytes], cancelled: threading.Event) -> bytes:
    assert process.stdout is not None
    os.set_blocking(process.stdout.fileno(), False)
    output, deadline = b"", time.monotonic() + LIMIT_S
    while True:
        status = process.poll()
        output += process.stdout.read(OUTPUT_MAX + 1) or b""
        if len(output) > OUTPUT_MAX:
            raise Failed("printed more than 32 KiB")
        if status == 0:
            return output
        if status is not None:
            raise Failed("failed; run it as the same user to see its error")
        if time.monotonic() >= deadline:
            raise Failed("did not finish within 30 s")
        if cancelled.wait(POLL_S):
            raise Failed("was cancelled")


def _is_future(text: str) -> bool:
    """Returns True if `text` is a timestamp in the future. A time without a zone is in UTC. The text is normalized
    first, because Python before 3.11 parses only some forms of fractional seconds and time zones."""
    text = re.sub(r"[.,]\d+| *(Z|UTC|GMT)$", "", text.upper())
    text = re.sub(r"(:\d\d) *([+-]\d\d):?(\d\d)?$", lambda zone: "%s%s:%s" % zone.groups("00"), text)
    try:
        moment = datetime.datetime.fromisoformat(text)
    except ValueError:
        return False
    return moment.replace(tzinfo=moment.tzinfo or datetime.timezone.utc).timestamp() > time.time()


def _parse(output: bytes) -> Tuple[str, ...]:
    fields = {}
    with contextlib.suppress(ValueError, AttributeError, RecursionError):
        fields = {name: value for name, value in json.loads(output).items() if value is not None}
    values = [fields.get(name, "") for name in ("AccessKeyId", "SecretAccessKey", "SessionToken", "Expiration")]
    key_id, secret, token, expiration = values
    are_printable = all(isinstance(value, str) and re.fullmatch("[ -~]{0,8192}", value) for value in values)
    if fields.get("Version") != 1 or not key_id or not secret or not are_printable:
        raise Failed("must print JSON with Version 1, AccessKeyId and SecretAccessKey")
    if expiration and not _is_future(expiration):
        raise Failed("printed an Expiration that is not an RFC 3339 time in the future")
    return key_id, secret, token


def run(command: str, cancelled: threading.Event) -> Tuple[str, ...]:
    """Returns the key id, the secret and the session token. Raises Failed."""
    try:
        process = subprocess.Popen(_split(command), bufsize=0, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                   stderr=subprocess.DEVNULL, start_new_session=True)
    except OSError as error:
        raise Failed("cannot be started: %s" % error.strerror) from None
    try:
        return _parse(_collect(process, cancelled))
    finally:
        assert process.stdout is not None
        process.stdout.close()
        if process.poll() is None:
            with contextlib.suppress(OSError):
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
