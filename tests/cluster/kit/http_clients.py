"""Builds and runs the clients of the gateway: Go programs, pages in Chromium, and the Java example."""
import contextlib
import http.server
import json
import os
import re
import shutil
import signal
import subprocess
import threading
import urllib.request

from kit.commands import execute
from kit.files import directory_in, read_text, text_of, write_file
from kit.harness import ROOT, check, wait_for
from kit.machine import isolate, need_program
from kit.node_library import need_library

GO_MODULE = os.path.join(ROOT, "client/go")
BROWSER_MODULE = os.path.join(ROOT, "build/browser/changeagent.js")


def go_environment(**more):
    need_program("go")
    return dict(os.environ, GOPROXY="off", GOTOOLCHAIN="local", GOFLAGS="-buildvcs=false", **more)


def build_go(sandbox, source, module=GO_MODULE, others=()):
    """Builds a program outside the checkout, with a copy of the module and without cgo. Returns its path."""
    directory = directory_in(sandbox, "program")
    shutil.copytree(module, directory + "/changeagent")
    for path in source, *others:
        shutil.copy(path, directory)
    write_file(directory + "/go.mod",
               "module program\ngo 1.19\nrequire changeagent v0.0.0\nreplace changeagent => ./changeagent\n")
    execute("go", "vet", ".", cwd=directory, env=go_environment(), code=0)
    execute("go", "build", ".", cwd=directory, env=go_environment(CGO_ENABLED="0"), code=0)
    return directory + "/program"


def java_worker(*arguments):
    return [need_program("java"), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "--source", "11",
            os.path.join(ROOT, "docs/examples/Worker.java"), *arguments]


def whole_lines(path):
    return text_of(path).split("\n")[:-1]


def isolate_for_browser():
    """Builds the module, and then leaves the network, because a browser contacts its vendor by itself."""
    need_program("chromium")
    need_library()
    isolate()


def serve_page(script, token=str, page=None):
    """Serves a page that runs the script, with `mirror`, `token` and `say` defined. Returns its origin."""
    page = page or """<!doctype html><meta charset="utf-8"><script type="module">
        import { mirror, Receipts } from "/changeagent.js";
        const token = async () => (await fetch("/token")).text(), query = new URLSearchParams(location.search);
        const say = text => console.log(`<<${text}>>`);
        %s</script>""" % script

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            kind, body = (("javascript", read_text(BROWSER_MODULE)) if self.path == "/changeagent.js" else
                          ("plain", token()) if self.path == "/token" else ("html", page))
            self.send_response(200)
            self.send_header("Content-Type", "text/" + kind)
            self.end_headers()
            self.wfile.write(body.encode())

        def log_message(self, *_):
            pass
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return "http://127.0.0.1:%d" % server.server_port


class Browser(contextlib.AbstractContextManager):
    """Chromium with one window, in which only the active tab is visible. Call isolate_for_browser first."""

    def __init__(self, sandbox, url):
        self.log, home = os.path.join(sandbox.dir, "browser.txt"), directory_in(sandbox, "browser")
        self.process = sandbox.run(
            ["chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-background-networking",
             "--enable-logging=stderr", "--remote-debugging-port=0", "--user-data-dir=" + home, url],
            stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log, env=dict(os.environ, HOME=home),
            start_new_session=True)

    def __exit__(self, *_):
        os.killpg(self.process.pid, signal.SIGKILL)

    def control(self, path):
        address = wait_for("the browser", lambda: re.search(r"listening on ws://([\d.:]+)/", text_of(self.log)))[1]
        with urllib.request.urlopen(urllib.request.Request("http://%s/json/%s" % (address, path), method="PUT")) as got:
            return got.read()

    def open_tab(self, url):
        """Returns the id of the tab, which hides the others."""
        return json.loads(self.control("new?" + urllib.request.quote(url, safe="")))["id"]

    def said(self):
        check(self.process.poll() is None, "the browser has ended: " + text_of(self.log)[-1000:])
        return re.findall(r'"<<(.*)>>"', text_of(self.log))

    def wait_said(self, text):
        wait_for("the page to say " + text, lambda: text in self.said(), every=0.05)
