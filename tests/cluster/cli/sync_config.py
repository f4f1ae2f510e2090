"""The configuration file of sync, and the files of its unit as the installed systemd reads them."""
import ctypes
import glob
import os
import re

from kit.commands import CHANGEAGENT, execute
from kit.files import read_text, text_of, write_file
from kit.harness import PATIENCE_S, ROOT, Skipped, check, wait_for
from kit.keys import expect, node_and_model
from kit.sync import put_files

HEAD = "sync\n    prefix = app/\n    directory = live\n"


def check_config(sandbox, text, *flags, code=0):
    write_file(os.path.join(sandbox.dir, "f"), text)
    return execute(CHANGEAGENT, "sync", "--config", "f", "--check-config", *flags, code=code, cwd=sandbox.dir).stderr


def commands(said):
    return re.findall(r"^changeagent: sync: --(\w+) (.*)", said, re.M)


def strings(items):
    return (ctypes.c_char_p * (len(items) + 1))(*items, None)


def until_null(array):
    items = []
    while array and array[len(items)] is not None:
        items.append(array[len(items)])
    return items


def unit_command(sandbox):
    """Returns the words and the environment that systemd's library makes of the packaged unit."""
    found = glob.glob("/usr/lib/*/systemd/libsystemd-shared-25[23].so")
    if not found:
        raise Skipped("this calls internal functions of systemd 252")
    systemd, loaded = ctypes.CDLL(found[0]), ctypes.POINTER(ctypes.c_char_p)()
    systemd.replace_env_argv.restype = type(loaded)
    unit = read_text(ROOT, "debian/changeagent-sync@.service").replace("/etc/changeagent/sync", sandbox.dir)
    unit = dict(re.findall(r"^(\w+)=(.*)", unit.replace("%i", "edge").replace("%%H", "web1"), re.M))
    systemd.load_env_file(None, unit["EnvironmentFile"].removeprefix("-").encode(), ctypes.byref(loaded))
    variables = [unit["Environment"].encode(), *until_null(loaded)]
    environment = dict(line.split(b"=", 1) for line in variables if re.match(rb"[A-Za-z_]\w*=", line))
    words = until_null(systemd.replace_env_argv(strings(unit["ExecStart"].encode().split()),
                                                strings([b"=".join(pair) for pair in environment.items()])))
    return [CHANGEAGENT, *words[1:]], environment


def start_unit(sandbox, code, *flags):
    argv, environment = unit_command(sandbox)
    return execute(*argv, *flags, env=environment, code=code, cwd=sandbox.dir).stderr


def test_commands_arrive_byte_for_byte_however_the_file_is_saved(sandbox):
    _, node, model = node_and_model(sandbox)
    put_files(model, node, {"a": b"1"})
    command = r"""printf '%s\n' 'a\.b#c' "$CHANGEAGENT_ID é" >> out # why"""
    text = HEAD + "    endpoints = '%s' # c\n    once = yes\n    allow_empty = no\n    mode = 0600 # c\n" \
                  "    reload = %s\n    reload = \"echo 2 >> out\"\ngateway\n    x = y\n" % (
                      node.places()["api"], command)
    for saved in text, "\ufeff" + text.replace("\n", " \r\n"), text.replace("    ", "\t").rstrip():
        said = check_config(sandbox, saved)
        check(commands(said) == [("reload", command), ("reload", "echo 2 >> out")], said)
    check(not os.path.exists(sandbox.dir + "/.live.sync"), "--check-config has started")
    said = execute(CHANGEAGENT, "sync", "--mode", "0640", "--reload", "echo 3 >> out", "--config", "f", code=0,
                   cwd=sandbox.dir).stderr
    check(read_text(sandbox.dir, "out") == "a\\.b#c\n1 é\n2\n3\n" and "warning" not in said, said)
    check(os.stat(sandbox.dir + "/live/a").st_mode & 0o777 == 0o640, "the flag does not override the file")


def test_errors_name_the_line_and_the_setting(sandbox):
    for line, wanted in [("relaod = x", "relaod: is not a known option"), ("once = true", "once: must be yes or no"),
                         ("prefix = b/", "prefix: is given twice"), ("check =", "check: has no value"),
                         ("check = a \\", "check: ends in a backslash"), ("check = 'a", "check: has no closing quote"),
                         ('check = "a "b""', "check: continues after"), ("consumer = a#b", "consumer: contains #"),
                         ("credentials = ~/a", "credentials: ~ and"), ("mode = 0777", "mode: --mode must be"),
                         ("consumer = a.$(hostname)", "consumer: --consumer: the name"),
                         ("timeout = soon", "timeout: --timeout takes"), ("config = f", "config: is not a known"),
                         ("  check = a", "check: is indented more"), ("check = " + "a" * 4097, "check: is longer")]:
        said = check_config(sandbox, HEAD + "    " + line, code=2)
        check("f:4: sync/" + wanted in said, said)
    for text, wanted in [(HEAD.encode("utf-16"), "UTF-16"), ("", "has no options"),
                         ("SYNC_ARGUMENTS=a/ b", "not a section"),
                         ("sync\n  directory = a\n  sqlite = b", "needs a prefix"),
                         (HEAD.replace("\n", "\r"), "with CR"), (HEAD.encode() + b"    check = \xe9", "not UTF-8")]:
        check(wanted in check_config(sandbox, text, code=2), wanted)
    check("also given as an argument" in check_config(sandbox, HEAD, "other", code=2), "an argument is misread")


def test_the_samples_are_valid(sandbox):
    samples = [read_text(ROOT, "debian/sync.zpl.example")]
    for page in "docs/sync.md", "docs/install.md", "docs/fleet-credentials.md":
        samples.append(re.search(r"^sync\n(    .*\n)+", read_text(ROOT, page), re.M)[0])
    for text in samples:
        said = check_config(sandbox, re.sub(r" +(credentials|key_file) = .*", "", text), "--consumer", "a")
        check(commands(said) or "reload" not in text, text)


def test_the_unit_uses_either_file_and_its_consumer_is_a_default(sandbox):
    _, node, model = node_and_model(sandbox)
    put_files(model, node, {"a": b"1"})
    flags = "--once", "--endpoints", node.places()["api"]
    check("cannot find" in start_unit(sandbox, 2), "it starts without a file")
    said = ""
    for more in "", "    consumer = from.zpl\n":
        write_file(sandbox.dir + "/edge.zpl", HEAD + more)
        said += start_unit(sandbox, 0, *flags)
    write_file(sandbox.dir + "/edge.conf", "SYNC_ARGUMENTS=app/ live --consumer from.conf\n")
    check("remove one" in start_unit(sandbox, 2, *flags), "one of two files is ignored")
    os.remove(sandbox.dir + "/edge.zpl")
    said += start_unit(sandbox, 0, *flags)
    names = {row["name"] for row in expect(node, "consumer_page")["consumers"]}
    check(names == {"edge.web1", "from.zpl", "from.conf"} and "warning" not in said, "%r: %s" % (names, said))


def test_what_systemd_drops_from_an_environment_file_is_reported(sandbox):
    def start(text, code):
        write_file(sandbox.dir + "/edge.conf", text)
        return start_unit(sandbox, code, "--check-config")

    name = "SYNC_ARGUMENTS="
    plain = name + "app/ live "
    for text, command in [(plain + "\\\n  --check 'a \\\nb'\n", "a b"),
                          ("# c\r\n\r\n" + plain + "--check 'a b' \r\n", "a b"),
                          ("\ufeff# c\n; d\nA = b\n" + plain + "--check a", "a"),
                          (plain + r"--check 'a\\\\.b'", r"a\.b"),
                          (name + r"""'app/ live --check "a\\.b \"c\""'""", r'a\.b "c"'),
                          (name + '"app/ live \\\n --check \\"a \\$b\\"\n"', "a $b"),
                          (plain + r'--check "a \$b"', "a $b"), (name + r"""'app/ live --check "a \$b"'""", "a $b"),
                          (plain + r"--check 'a \\'b\\''", "a 'b'"), ("#A=b \\\n  c\n" + plain + "--check a", "a")]:
        said = start(text, 0)
        check(commands(said) == [("check", command)] and "warning" not in said, "%r: %s" % (text, said))
    for text, line in [(plain + "\\\r\n  --reload a\r\n", 2), (plain + "\\ \n  --reload a=b\n", 2),
                       (plain + "\n-e a", 2), (plain + "--check 'a\nb'", 2),
                       (plain + "\n  --reload a\n", 2), ("\n" + plain + r"--check 'a\.b'", 2),
                       (plain + '\\\n--check "a \\"b\\""', 2), (name + r'''"app/ live --check 'a\.b'"''', 1),
                       (name + r"""'app/ live --check "a\.b"'""", 1), (name + '"app/ \\\r\n"', 1),
                       ("\ufeffA=b\n" + plain, 1), (plain + "\nexport A=b", 2), (plain + "\n# c \\\nA=b", 3),
                       (plain + "\nA='b\nC=d\n", 2), (plain.encode("utf-16"), 1), (plain.encode() + b"\nA=\xe9", 2)]:
        said = start(text, 2)
        check("edge.conf:%d: " % line in said and "systemd" in said, "%r: %s" % (text, said))
    for text, command in [(plain + r"--check 'a\\.b'", "a.b"), (plain + "--check 'a --once", "a --once"),
                          (plain + r"--check 'a \$b'", "a $b"), ("[Service]\nset -a\n" + plain + "--check a", "a"),
                          (plain + r"--check 'a\.b'" + "\n" + plain + "--check b", "b"),
                          (plain + "--check a\n" + plain + "--check b", "b")]:
        said = start(text, 0)
        check(commands(said) == [("check", command)] and "warning: " in said, "%r: %s" % (text, said))


def test_the_unit_waits_until_its_credentials_exist(sandbox):
    write_file(sandbox.dir + "/edge.zpl", HEAD + "    credentials = %s/late.cred\n" % sandbox.dir)
    check("late.cred" in start_unit(sandbox, 8, "--once"), "the missing file is not named")
    (argv, environment), log = unit_command(sandbox), sandbox.dir + "/sync.log"
    sync = sandbox.run(argv, env=environment, cwd=sandbox.dir, stderr=log)
    wait_for("sync to wait", lambda: "waiting for the credentials" in text_of(log))
    write_file(sandbox.dir + "/late.cred", "invalid")
    check(sync.wait(PATIENCE_S) != 0, "it has not read the file")
