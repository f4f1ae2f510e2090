"""The Go package in client/go, whose own tests need gateways."""
import os
import re
import shutil

from kit.commands import execute
from kit.gateway import Gateway, new_token, token_flags
from kit.harness import Skipped, check
from kit.http_clients import GO_MODULE, go_environment
from kit.nodes import one_node

CURRENT_GO = (1, 26)
INSTALLED_GO = "/usr/local/lib/changeagent-tests/go/bin"  # by scripts/install-deps
DEBIAN_GO = "/usr/bin/go"
# The standard library is compiled for the race detector, which is faster without optimization. With the same flags,
# vet uses the same compiled packages.
BUILD_FLAGS = ("-race", "-gcflags=all=-N -l -dwarf=false")


def current_go(environment):
    """Returns the path of `go`, or skips the test if it is too old."""
    go = shutil.which("go", path=INSTALLED_GO + os.pathsep + environment["PATH"])
    version = re.search(r"go(\d+)\.(\d+)", execute(go, "version", env=environment, code=0).stdout)
    if tuple(map(int, version.groups())) < CURRENT_GO:
        raise Skipped("this needs Go %d.%d or later in PATH" % CURRENT_GO)
    return go


def test_go_package_compiles_with_the_go_of_debian(sandbox):
    if not os.path.exists(DEBIAN_GO):
        raise Skipped("golang-go is not installed")
    execute(DEBIAN_GO, "build", ".", cwd=GO_MODULE, env=go_environment(GOROOT=""), code=0, timeout=240)


def test_go_package_passes_vet_and_its_tests_with_the_race_detector(sandbox):
    environment = go_environment(CGO_ENABLED="1", CC="gcc", GOROOT="")
    go = current_go(environment)
    unformatted = execute(go + "fmt", "-l", ".", cwd=GO_MODULE, code=0).stdout
    check(not unformatted, "run gofmt on " + unformatted)
    # The compiler spends less time on collecting garbage. The tests run with the usual setting.
    execute(go, "vet", *BUILD_FLAGS, ".", cwd=GO_MODULE, env=dict(environment, GOGC="400"), code=0, timeout=240)
    node = one_node(sandbox)
    header, line = new_token("limited", "--read", "mine", "--write", "mine")
    environment.update(GATEWAY=Gateway(sandbox, [node]).url, TOKEN=header["Authorization"].split()[1],
                       GUARDED=Gateway(sandbox, [node], *token_flags(sandbox, line), name="guarded").url)
    execute(go, "test", *BUILD_FLAGS, "-vet=off", "-count=1", "-parallel=8", ".", cwd=GO_MODULE, env=environment,
            code=0, timeout=240)
