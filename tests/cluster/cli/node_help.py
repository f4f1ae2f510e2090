"""The --help of the daemons, and docs/settings.md, against the options that a configuration file accepts."""
import json
import os
import re

from kit.commands import CHANGEAGENTD, command, execute
from kit.files import read_text, write_file
from kit.harness import ROOT, Sandbox, check

# The supervisor passes these to its processes.
INTERNAL = {"serves_tables", "found", "probe", "backup_history", "asks_leader", "restarted", "node_endpoint"}
DAEMONS = "d -api -checkpointer -consensus -discovery -gateway -outbox -storage -validator".split()
WITHOUT_VALUE = {"--version", "--check-config", "--once", "--schema"}
NOT_IN_FILES = {"--config", "--compare", "--repair", "--delete"}


def test_the_help_of_a_node_lists_every_option(sandbox: Sandbox) -> None:
    usage, page = execute(CHANGEAGENTD, "--help", code=0).stdout, read_text(ROOT, "docs/settings.md")
    for section in "node supervisor storage consensus discovery api validator gateway".split():
        path = write_file(os.path.join(sandbox.dir, "node.conf"), "%s\n    unknown = 1\n" % section)
        error = execute(CHANGEAGENTD, "--config", path, "--check-config", code=100).stderr
        accepted = set(re.search("the known options are (.*)", error)[1].split()) - INTERNAL
        lines = "".join(re.findall(r"^  %s\n((?: {6}.*\n)+)" % section, usage, re.M))
        listed = set(re.findall(r"^ {6}(\w+) = ", lines, re.M) + re.findall(r"\[%s/(\w+)" % section, usage))
        check(listed == accepted, "section %s and --help differ in %s" % (section, listed ^ accepted))
        check(all("| `%s` |" % name in page for name in accepted), "settings.md lacks an option of %s" % section)
    check("heartbeats" in usage and "(10 to 60000) [default 100]" in usage, usage)


def test_the_help_of_each_daemon_fits_100_columns_and_shows_values() -> None:
    for daemon in DAEMONS:
        usage = execute(os.path.join(os.path.dirname(CHANGEAGENTD), "changeagent" + daemon), "--help", code=0).stdout
        wide = [line for line in usage.splitlines() if len(line) > 100]
        check(not wide, "changeagent%s: these lines are too wide: %s" % (daemon, wide))
        flags = re.findall(r"^  (--\S+)(.*)", re.sub(r"\n {30}", " ", usage), re.M)
        check(len(flags) > len(WITHOUT_VALUE), usage)
        for flag, rest in flags:
            if flag in WITHOUT_VALUE:
                continue
            check(re.match(r" (['\[]?[A-Z]|yes\|no )", rest), "%s shows no value: %s" % (flag, rest))
            name = flag[2:].replace("-", "_")
            check(flag in NOT_IN_FILES or re.search(r" \[\w+/%s(, default \S+)?\]$" % name, rest),
                  "%s does not name its option: %s" % (flag, rest))


def test_settings_md_has_the_defaults_of_a_new_cluster(sandbox: Sandbox) -> None:
    listed = dict(re.findall(r"^\| `(\w+\.\w+)` \| (\d+) \|", read_text(ROOT, "docs/settings.md"), re.M))
    shown = command(sandbox.cluster(1).nodes[0], "cluster", "config", "show", "-o", "json")
    check({name: int(value) for name, value in listed.items()} == json.loads(shown), shown)
