"""Lets a machine enroll only if it knows the secret of its host name.

    changeagent authority serve ... --check 'python3 host_hmac.py check /etc/changeagent/hosts'
    changeagent enroll ... --evidence 'python3 host_hmac.py evidence /etc/changeagent/host.secret'

When you create the machine web1, generate a secret, for example with `openssl rand -hex 32`. Store it as
/etc/changeagent/host.secret on the machine, and as /etc/changeagent/hosts/web1 on the signer (the host that runs
`authority serve`). Keep both files private, and out of the machine image. Delete the signer's file when you revoke or
retire the machine.

The evidence is an HMAC of the host name and the public key, so someone who reads it in the log cannot use it for
another key.
"""
import hmac
import os
import re
import sys
from pathlib import Path

SECRET_BYTES_MIN = 32


def evidence(secret_file: Path, host: str) -> str:
    try:
        secret = secret_file.read_bytes().strip()
    except OSError as error:
        sys.exit(f"cannot read the secret of {host}: {error.strerror}")
    if len(secret) < SECRET_BYTES_MIN:
        sys.exit(f"the secret of {host} must have at least {SECRET_BYTES_MIN} bytes")
    message = host + "\n" + os.environ["CHANGEAGENT_PUBLIC_KEY"]
    return hmac.new(secret, message.encode(), "sha256").hexdigest()


def check(directory: Path, host: str) -> None:
    if not re.fullmatch(r"[A-Za-z0-9_-]+", host):  # the name is untrusted, and becomes part of a path
        sys.exit("the host name is not valid")
    if not hmac.compare_digest(sys.stdin.buffer.read().strip(), evidence(directory / host, host).encode()):
        sys.exit(f"the evidence does not match the secret of {host}")


def main() -> None:
    if len(sys.argv) != 3 or sys.argv[1] not in ("evidence", "check"):
        sys.exit("usage: host_hmac.py evidence FILE, or host_hmac.py check DIRECTORY")
    path, host = Path(sys.argv[2]), os.environ["CHANGEAGENT_HOST"]
    if sys.argv[1] == "evidence":
        print(evidence(path, host))
    else:
        check(path, host)


if __name__ == "__main__":
    main()
