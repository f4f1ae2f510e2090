"""changeagentd --help and docs/settings.md against the options that a configuration file accepts."""
import os
import re

from kit.commands import CHANGEAGENTD, execute
from kit.files import read_text, write_file
from kit.harness import ROOT, Sandbox, check

# The supervisor passes these to its processes.
INTERNAL = {"found", "probe", "backup_history", "asks_leader", "restarted", "node_endpoint"}


def test_the_help_of_a_node_lists_every_option(sandbox: Sandbox) -> None:
    usage, page = execute(CHANGEAGENTD, "--help", code=0).stdout, read_text(ROOT, "docs/settings.md")
    for section in "node supervisor storage consensus discovery api validator gateway".split():
        path = write_file(os.path.join(sandbox.dir, "node.conf"), "%s\n    unknown = 1\n" % section)
        error = execute(CHANGEAGENTD, "--config", path, "--check-config", code=100).stderr
        accepted = set(re.search("the known options are (.*)", error)[1].split()) - INTERNAL
        lines = "".join(re.findall(r"^  %s\n((?: {6}.*\n)+)" % section, usage, re.M))
        listed = set(re.findall(r"^ +(\w+)", lines, re.M) + re.findall(r"\[%s/(\w+)" % section, usage))
        check(listed == accepted, "section %s and --help differ in %s" % (section, listed ^ accepted))
        check(all("| `%s` |" % name in page for name in accepted), "settings.md lacks an option of %s" % section)
    check("heartbeats" in usage and "(10 to 60000) [default 100]" in usage, usage)
