"""Runs docs/go.md and docs/browser.md as they are printed, in a network of their own."""
import contextlib
import os
import signal

from kit.commands import execute
from kit.files import directory_in, text_of, write_file
from kit.harness import PATIENCE_S, ROOT, check, tool, wait_for
from kit.http_clients import Browser, go_environment, isolate_for_browser, serve_page
from kit.live import sign
from kit.machine import isolate, need_program
from kit.manual import blocks

OBSERVER = """<script>
new MutationObserver(() => console.log(`<<${[...document.querySelectorAll("td")].map(cell => cell.textContent)}>>`))
  .observe(document.querySelector("table"), {childList: true});
</script>"""


class Terminal(contextlib.AbstractContextManager):
    """Runs shell commands in one directory, beside a node at the default address."""

    def __init__(self, sandbox, environment):
        self.sandbox, self.shells = sandbox, []
        self.home, self.output = directory_in(sandbox, "home"), os.path.join(sandbox.dir, "output")
        self.environment = dict(environment, PATH=tool.BIN + ":" + os.environ["PATH"])

    def __enter__(self):
        self.run('changeagentd --data ../node 2>../node.log &\nchangeagent head --linearizable')
        return self

    def __exit__(self, *_):
        for shell in self.shells:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)

    def start(self, code):
        self.shells.append(self.sandbox.run(
            ["bash", "-e", "-o", "pipefail", "-c", code.replace("/srv/changeagent", '"$ROOT"')], cwd=self.home,
            env=dict(self.environment, ROOT=ROOT), stdout=self.output, stderr=self.output, start_new_session=True))
        return self.shells[-1]

    def run(self, code):
        check(self.start(code).wait(PATIENCE_S) == 0, text_of(self.output))

    def run_until(self, code, text):
        shell = self.start(code)
        wait_for(text, lambda: check(shell.poll() is None, text_of(self.output)) or text in text_of(self.output))


def test_the_page_for_go_and_java_leads_to_workers(sandbox):
    need_program("java")
    isolate()
    install, start, java = blocks("docs/go.md", "sh")
    with Terminal(sandbox, go_environment(CGO_ENABLED="0")) as terminal:
        terminal.run(install)
        main = write_file(terminal.home + "/main.go", blocks("docs/go.md", "go")[0])
        check(not execute("gofmt", "-l", main, code=0).stdout, "run gofmt on the sample")
        terminal.run("go doc -all changeagent | grep PutIfKey")
        terminal.run_until(start, "ship a lamp")
        terminal.run_until(java, '"data_text":"a lamp"')


def test_the_page_for_browsers_leads_to_a_live_table(sandbox):
    isolate_for_browser()
    with Terminal(sandbox, os.environ) as terminal:
        terminal.run("changeagent-gateway --new-token 'app/{tenant}' --read 'shop/{tenant}/*' --tokens tokens >secret\n"
                     "changeagent-gateway --tokens tokens --cors-origins '*' &")
        secret, put = text_of(terminal.home + "/secret").strip(), "changeagent put shop/%s/lamp '%s' --tag shop/%s/x\n"
        origin = serve_page("", lambda: sign(secret, tenant="acme"), blocks("docs/browser.md", "html")[0] + OBSERVER)
        with Browser(sandbox, origin) as browser:
            terminal.run(put % ("other", "{}", "other") + put % ("acme", '{"price": 30}', "acme"))
            browser.wait_said("shop/acme/lamp,30")
            terminal.run(put % ("acme", '{"price": "<b>"}', "acme"))
            browser.wait_said("shop/acme/lamp,<b>")
