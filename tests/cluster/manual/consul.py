"""The example of docs/consul.md."""
from kit.commands import execute
from kit.gateway import node_and_gateway
from kit.harness import Sandbox, check
from kit.manual import blocks


def test_the_example_of_consuls_api_prints_its_comments(sandbox: Sandbox) -> None:
    _, gateway = node_and_gateway(sandbox)
    setup, *lines = blocks("docs/consul.md", "sh")[0].replace("http://127.0.0.1:7680", gateway.url).splitlines()
    check(lines, "the example has no commands")
    for line in lines:
        printed = execute("bash", "-ec", setup + "\n" + line, code=0).stdout
        check(printed == line.partition("# ")[2], "%s printed %r" % (line, printed))
