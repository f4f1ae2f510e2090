"""A machine with the trait `renewing` follows a prefix of its own, from which it gets its certificate."""
import itertools
import os
import pathlib

from machine import Machine
from programs import run

serials = itertools.count(1)


def publish(machine: Machine, kind: str) -> str:
    """The new certificate is `good`, `shorter` than the first, or from a `foreign` authority."""
    serial, authority = next(serials), "foreign-ca" if kind == "foreign" else "ca"
    if not os.path.exists(authority):
        run("authority", "new", authority)
    run("authority", "sign", authority, "client", machine.certificate, "--read-keys", machine.prefix,
        "--public-key", (machine.home / "public-key").read_text().strip(),
        "--for", "%dd" % (50 if kind == "shorter" else 100 + 10 * serial))
    signed = pathlib.Path(authority, machine.certificate + ".cred").read_text()
    source = machine.home / "source"
    source.mkdir(exist_ok=True)
    (source / "host.cred").write_text(signed)
    (source / "app.conf").write_text("v%d\n" % serial)
    run("publish", str(source), machine.prefix)
    return signed


def enroll(machine: Machine) -> None:
    machine.certificate = "host-" + machine.home.name
    machine.name, machine.prefix = machine.certificate + ".certs", machine.certificate + "/"
    key = machine.home / "host.key"
    (machine.home / "public-key").write_text(run("key", "new", str(key)).stdout)
    (machine.home / "host.key.cred").write_text(publish(machine, "good"))
    machine.environment.update(CHANGEAGENT_KEY_FILE=str(key), CHANGEAGENT_CREDENTIALS=str(machine.live / "host.cred"))


def certificate_in(path: pathlib.Path) -> list[str]:
    return [line.strip() for line in path.read_text().splitlines() if line.split()[:1] == ["certificate"]]


def has_rejected(machine: Machine) -> bool:
    """The certificate in use is not the one that was delivered."""
    return certificate_in(machine.live / "host.cred") != certificate_in(machine.home / "host.key.cred")
