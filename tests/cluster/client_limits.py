"""The limits of one client key: how they are set, and that other clients do not notice a client that reaches them."""
import json
import os

from certificates import certificate_of
from harness import check
from trust import run


def test_limits_are_kept_when_a_name_is_signed_again(sandbox):
    old, new = (os.path.join(sandbox.dir, name) for name in ("old", "new"))
    run("authority", "new", old)
    run("authority", "sign", old, "client", "app", "--read", "a")
    check(list(certificate_of(old + "/app.cred")) == ["key", "role", "name", "until", "read", "write"],
          "older servers reject a certificate with other fields")
    run("authority", "sign", old, "client", "app", "--limit", "long_polls=9000", "--limit", "connections=unlimited")
    run("authority", "sign", old, "client", "app", "--write", "a")
    run("authority", "sign", old, "--all")
    run("authority", "new", new, "--from", old)
    shown = json.loads(run("key", "show", new + "/app.cred", "-o", "json"))
    check(shown["limits"] == {"connections": 2 ** 40, "long_polls": 9000}, "limits were lost: %r" % shown)
    run("authority", "sign", new, "client", "app", "--limit", "long_polls=default", "--limit", "connections=default")
    check("limits" not in certificate_of(new + "/app.cred"), "the defaults are stored")
