"""Private values: no diff prints them, their mark stays, and dumps with them belong to their owner."""
import os
import subprocess
from pathlib import Path
from typing import Any

from kit.checkpoints import Maker, wait_listed
from kit.commands import cli
from kit.credentials import Node
from kit.files import write_files
from kit.harness import check
from kit.keys import trim
from kit.shell import Shell, publish, same

PEM = "-----BEGIN EC PRIVATE KEY-----\nhunter%d\n-----END EC PRIVATE KEY-----\n"
MARK = "changeagent-private"


def private_keys(shell: Shell) -> list[str]:
    return sorted(key for key, row in shell.state().items() if row.get("headers", {}).get(MARK) == "true")


def check_hidden(shell: Shell, *words: Any) -> None:
    for output in ("table", "json"):
        shown = shell.run(*words, "-o", output)
        check("t/" in shown and "hunter" not in shown + shell.err, "%r: %s" % (words, shown))


def test_private_values_are_in_no_diff(sandbox: Any) -> None:
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"tls/a": "hunter1\n", "plain": "text\n"})
    (source / "link").symlink_to("tls/a")
    unmarked = publish(shell, source, "t/")
    check_hidden(shell, "publish", source, "t/", "--private", "tls", "--private", "typo", "--dry-run")
    check("earlier release ignores" in shell.err and "'typo' matches no file" in shell.err, shell.err)
    marked = publish(shell, source, "t/", "--private", "/tls/")
    same((marked, private_keys(shell)), (unmarked + 2, ["t/link", "t/tls/a"]))
    write_files(source, {"tls/a": "hunter2\n"})
    check_hidden(shell, "publish", source, "t/", "--dry-run", "--show-secrets")
    check_hidden(shell, "publish", source, "t/", "--dry-run", "--public", "*")
    last = publish(shell, source, "t/")
    check_hidden(shell, "diff", "t/", "--from", unmarked, "--show-secrets")
    check_hidden(shell, "diff", "t/", "--from", last, "--to", unmarked)
    check_hidden(shell, "rollback", "t/", "--to", unmarked, "--dry-run")
    check_hidden(shell, "rollback", "t/", "--to", 0, "--dry-run")


def test_new_links_and_deletions_of_private_files_are_in_no_diff(sandbox: Any) -> None:
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"m": "hunter1\n", "old.env": "hunter2\n"})
    publish(shell, source, "t/", "--private", "m")
    (source / "old.env").unlink()
    check_hidden(shell, "publish", source, "t/", "--delete", "--private", "*.env", "--dry-run")
    for name in ("a", "z"):
        (source / name).symlink_to("m")
    check_hidden(shell, "publish", source, "t/", "--dry-run")
    publish(shell, source, "t/")
    same(private_keys(shell), ["t/a", "t/m", "t/z"])
    publish(shell, source, "t/", "--public", "*")
    publish(shell, source, "t/")
    same(private_keys(shell), [])


def test_private_mark_stays_until_it_is_removed(sandbox: Any) -> None:
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"z": "hunter1"})
    unmarked = publish(shell, source, "t/")
    publish(shell, write_files(source, {"z": "hunter2"}), "t/", "--private", "z")
    shell.run("rollback", "t/", "--to", unmarked, "--yes")
    same((private_keys(shell), shell.run("get", "t/z", "--raw")), (["t/z"], "hunter1"))
    shell.fails(0, "nothing to restore", "rollback", "t/", "--to", unmarked, "--yes")
    shell.run("delete", "t/z")
    check("hunter" not in shell.run("rollback", "t/", "--to", unmarked, "--yes"), "the rollback printed the value")
    same(private_keys(shell), ["t/z"])
    shell.run("delete", "t/z")
    publish(shell, source, "t/")
    same(private_keys(shell), ["t/z"])

    shell.put("other", "")
    trim(shell.node)
    publish(shell, write_files(source, {"z": "hunter3"}), "t/")
    shell.run("delete", "t/z")
    publish(shell, write_files(source, {"new/%d" % number: "" for number in range(40)}), "t/")
    same(private_keys(shell), ["t/z"])
    publish(shell, source, "t/", "--public", "z")
    publish(shell, source, "t/")
    same(private_keys(shell), [])


def test_private_marks_and_validate_need_only_permissions_by_key(sandbox: Any) -> None:
    node = Node(sandbox)
    cli("authority", "sign", node.authority.dir, "client", "ci", "--read-keys", "t/", "--write-keys", "t/")
    cli("authority", "sign", node.authority.dir, "client", "reader", "--read-keys", "t/")
    source = str(write_files(sandbox.dir + "/source", {"z": "hunter"}))
    node.run("reader", "publish", source, "t/", "--dry-run")
    node.run("reader", "publish", source, "t/", "--dry-run", "--validate", code=1)
    node.run("ci", "publish", source, "t/", "--private", "z", "--validate")
    node.run("ci", "delete", "t/z")
    write_files(source, {"new/%d" % number: "" for number in range(40)})
    check("Private data differs" in node.run("ci", "publish", source, "t/"), "the mark was lost")


def test_unmarked_secrets_are_hidden_and_cause_a_warning(sandbox: Any) -> None:
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"key.pem": PEM % 1, ".env": "PASSWORD=hunter\n",
                                                   "cert.pem": "-----BEGIN CERTIFICATE-----\nvisible\n"})
    (source / ".env").chmod(0o600)
    check_hidden(shell, "publish", source, "t/", "--dry-run")
    for warning in (".env is readable only by its owner", "key.pem contains a private key"):
        check(warning in shell.err, shell.err)
    check("+visible" in shell.run("publish", source, "t/", "--dry-run"), "a certificate is hidden")
    same(shell.run("publish", source, "t/", "--show-secrets").count("hunter"), 2)
    same(private_keys(shell), [])
    last = shell.put("t/key.pem", "replaced")
    check_hidden(shell, "diff", "t/", "--from", last - 1)
    check_hidden(shell, "rollback", "t/", "--to", last - 1, "--dry-run")
    check("-hunter1" in shell.run("diff", "t/", "--from", last - 1, "--show-secrets"), "the flag has no effect")


def test_dumps_with_private_values_are_readable_only_by_their_owner(sandbox: Any) -> None:
    shell, top = Shell(sandbox), Path(sandbox.dir)
    os.umask(0o022)

    def redirected(name: str, *words: Any) -> int:
        with open(top / name, "wb") as file:
            subprocess.run(shell.argv + [str(word) for word in words], stdout=file, stderr=subprocess.PIPE, check=True)
        return (top / name).stat().st_mode & 0o777

    def modes() -> set[int]:
        shell.run("dump", "--file", top / "continued")
        shell.run("archive", top / "archive")
        files = [top / "continued", *(top / "archive").iterdir()]
        return {redirected("binary", "dump", "--format", "binary"), redirected("salvaged", "salvage", top / "binary"),
                *(file.stat().st_mode & 0o777 for file in files)}

    shell.put("t/plain", "text")
    same(modes(), {0o644})
    shell.put("t/secret", "hunter", "--header", MARK + "=true")
    same(modes(), {0o600})
    shell.run("node", "backup", top / "backup")
    same((top / "backup").stat().st_mode & 0o777, 0o700)
    same(redirected("from-backup", "salvage", top / "backup"), 0o600)


def test_a_downloaded_checkpoint_with_a_private_value_is_readable_only_by_its_owner(sandbox: Any) -> None:
    shell, file = Shell(sandbox), Path(sandbox.dir, "state.sqlite")
    os.mkdir(sandbox.dir + "/store")
    maker = Maker(sandbox, [shell.node], "maker", sandbox.dir + "/store")
    os.umask(0o027)
    maker.start()

    def mode_after(change: int) -> int:
        wait_listed(shell.node, above=change - 1)
        shell.run("checkpoint", "get", "--file", file)
        same([path.name for path in file.parent.glob("state.*")], [file.name])
        return file.stat().st_mode & 0o777

    same(mode_after(shell.put("t/plain", "text")), 0o640)
    Path(str(file) + ".part").touch()
    same(mode_after(shell.put("t/secret", "hunter", "--header", MARK + "=true")), 0o600)
    same(mode_after(shell.put("t/secret", "public")), 0o640)
    check(b"hunter" not in file.read_bytes(), "the replaced value is still in the file")


def test_the_key_of_an_authority_is_not_published_by_mistake(sandbox: Any) -> None:
    shell, authority = Shell(sandbox), sandbox.dir + "/ca"
    cli("authority", "new", authority)
    shell.fails(1, "key of an authority", "publish", authority, "t/")
    same(shell.state(), {})
    publish(shell, authority, "t/", "--private", "*")


def test_a_renewal_that_would_lock_its_machine_out_is_not_published(sandbox: Any) -> None:
    shell, authority = Shell(sandbox), sandbox.dir + "/ca"
    cli("authority", "new", authority)
    key = cli("key", "new", sandbox.dir + "/host.key").strip()

    def renew(*flags: str, code: int) -> None:
        cli("authority", "sign", authority, "client", "web1", "--public-key=" + key, *flags)
        shell.run("publish", authority + "/public", "certs/", code=code)
    renew("--read-keys", "certs/", code=0)
    renew("--read-keys", "app/", code=1)
    check("lock its client out" in shell.err, shell.err)
    renew("--read", "*", code=0)
    renew("--read", "", code=1)
    renew("--read-keys", "app/", "--read-keys", "certs/", code=0)
