"""--health and --reload take a URL, so that `changeagent sync` needs no shell."""
import contextlib
import http.server
import os
import pathlib
import re
import shutil
import threading

from kit.commands import CHANGEAGENT, execute
from kit.files import text_of
from kit.harness import PATIENCE_S, check, wait_for
from kit.stages import start_fleet, version

EXAMPLE = pathlib.Path(__file__).parents[3] / "deploy/helm/examples/sync-sidecar.yaml"


class Application(http.server.ThreadingHTTPServer):
    """Serves the files of a directory, and notes the version at each POST."""

    def __init__(self, directory):
        self.reloads, self.released = [], threading.Event()

        class Handler(http.server.SimpleHTTPRequestHandler):
            def __init__(self, *args):
                with contextlib.suppress(OSError):
                    super().__init__(*args, directory=directory)

            def do_GET(self):
                if (directory / "hangs").exists():
                    self.server.released.wait(PATIENCE_S)
                super().do_GET()

            def do_POST(self):
                self.server.reloads.append((self.path, text_of(directory / "0-first").strip()))
                self.send_response(204)
                self.end_headers()

            def log_message(self, *_):
                pass
        super().__init__(("127.0.0.1", 0), Handler)
        threading.Thread(target=self.serve_forever, daemon=True).start()


def make_root(root):
    """Like the image, it has only the program and its libraries. The loader needs its cache to find those that are
    outside its default directories."""
    for path in ["/etc/ld.so.cache", *re.findall(r"/\S+", execute("ldd", CHANGEAGENT, code=None).stdout)]:
        (root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, root / path[1:])
    (root / "srv").mkdir(parents=True)
    shutil.copy(CHANGEAGENT, root / "changeagent")


def test_the_example_sidecar_takes_part_in_releases_without_a_shell(sandbox):
    fleet = start_fleet(sandbox, [])
    make_root(root := fleet.home / "root")
    application, log = Application(root / "srv/site"), fleet.home / "sync.log"
    address = "127.0.0.1:%d" % application.server_port
    command = re.search(r"name: sync\s+image: \S+\s+command: \[(.*?)\]", EXAMPLE.read_text(), re.S)[1]
    command = command.replace("$(POD_NAME)", "a").replace("127.0.0.1:8080", address).replace(" site/", " app/")
    words = [word.strip(' \n"') for word in command.split(",")]
    fleet.publish(version("v2", "index.html"))
    sandbox.run(["unshare", *["--map-root-user"] * (os.geteuid() != 0), "--root", str(root), "/changeagent", *words[1:],
                 "--reload", "http://%s/-/reload?x=1" % address, "--health-interval", "100ms",
                 "--command-timeout", "10s", *fleet.machine_connection], stderr=log)
    wait_for("the first reload", lambda: application.reloads)
    stages = ["--stages", "100%", "--bake", "0s", "--expect", "1"]
    fleet.publish(version("v3", "index.html"), *stages)
    for files, reason in (version("v4"), "HTTP status 404"), (version("v5", "index.html", "hangs"), "timed out"):
        count = len(application.reloads)
        done = fleet.publish(files, *stages, code=None)
        check(done.returncode != 0 and reason in done.stdout + done.stderr, done.stdout + done.stderr)
        wait_for("the revert", lambda: len(application.reloads) == count + 2)
    application.released.set()
    check(application.reloads == [("/-/reload?x=1", name) for name in "v2 v3 v4 v3 v5 v3".split()], application.reloads)
    fleet.check_published("v1", "v2", "v3")


def test_a_sidecar_that_is_cut_off_stays_listed_until_its_alert_fires():
    """Its last report may be half an expiry old, and it takes up to a minute to be seen as silent."""
    rules = (EXAMPLE.parents[2] / "prometheus/alerts.yml").read_text()
    alert_minutes = 1 + int(re.search(r"alert: ChangeagentMachinesSilent\n(?:.*\n)*? +for: (\d+)m", rules)[1])
    check(int(re.search(r"--expire=(\d+)m", EXAMPLE.read_text())[1]) >= 2 * alert_minutes, "the name expires too soon")


def test_urls_with_names_and_mistakes(sandbox):
    fleet = start_fleet(sandbox, [])
    application = Application(fleet.home / "live")

    def sync(*flags, code):
        return fleet.run("sync", fleet.prefix, str(fleet.home / "live"), "--once", *flags, code=code).stderr
    sync("--reload", "HTTP://localhost:%d" % application.server_port, code=0)
    check(application.reloads == [("/", "v1")], application.reloads)
    application.shutdown()
    application.server_close()
    fleet.publish(version("v2"))
    said = sync("--reload", "http://127.0.0.1:%d/" % application.server_port, code=1)
    check("Connection refused" in said, said)
    for url in "https://localhost/", "http://", "http://a@localhost", "http://localhost/a b", "http://[::1]:99999":
        check("http://HOST" in sync("--reload", url, code=2), url)
    check("cannot be a URL" in sync("--check", "http://localhost/", code=2), "--check")
