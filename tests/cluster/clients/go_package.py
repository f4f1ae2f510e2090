"""The Go package in client/go, whose own tests need gateways."""
from kit.commands import execute
from kit.gateway import Gateway, new_token, token_flags
from kit.harness import check
from kit.http_clients import GO_MODULE, go_environment
from kit.nodes import one_node


def test_go_package_passes_vet_and_its_tests_with_the_race_detector(sandbox):
    environment = go_environment()
    unformatted = execute("gofmt", "-l", ".", cwd=GO_MODULE, code=0).stdout
    check(not unformatted, "run gofmt on " + unformatted)
    execute("go", "vet", ".", cwd=GO_MODULE, env=environment, code=0)
    node = one_node(sandbox)
    header, line = new_token("limited", "--read", "mine", "--write", "mine")
    environment.update(GATEWAY=Gateway(sandbox, [node]).url, TOKEN=header["Authorization"].split()[1],
                       GUARDED=Gateway(sandbox, [node], *token_flags(sandbox, line), name="guarded").url)
    # The standard library is compiled again for the race detector, which is faster without optimization.
    execute("go", "test", "-race", "-gcflags=all=-N -l -dwarf=false", "-vet=off", "-count=1", "-parallel=8", ".",
            cwd=GO_MODULE, env=environment, code=0, timeout=240)
