"""Runs the programs in tests/bench/libraries/, which write keys with the client libraries of a checkout.

Each program takes the arguments ENDPOINTS TERMS PREFIX OUTSTANDING BYTES SECONDS. It writes new keys under the
prefix, with the terms `plain`, `deadline` or `condition`. At the end, it prints a line for each put, in the order in
which they were started: the id, or 0 if the put failed, and the microseconds that it took.
"""
import contextlib
import http.server
import itertools
import os
import subprocess
import sys
import threading
import time

from systems import ROOT

PROGRAMS = os.path.join(ROOT, "tests", "bench", "libraries")
VALIDATED_PREFIX = "validated/"


@contextlib.contextmanager
def slow_validator(delay_ms):
    """Yields the URL of a validator that accepts every put after a delay."""
    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            time.sleep(delay_ms / 1000)
            self.send_response(204)
            self.end_headers()

        def log_message(self, *_unused):
            pass

    class Server(http.server.ThreadingHTTPServer):
        request_queue_size = 256
    with Server(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield "http://127.0.0.1:%d/" % server.server_port
        server.shutdown()


def figures_of(output, seconds):
    puts = [tuple(map(int, line.split())) for line in output.splitlines()]
    ids, times = [id for id, _ in puts if id], sorted(took for _, took in puts)
    return {"acked_per_s": len(ids) / seconds, "p50_us": times[len(times) // 2],
            "p99_us": times[len(times) * 99 // 100], "max_us": times[-1], "errors": len(puts) - len(ids),
            "reordered": sum(later < earlier for earlier, later in zip(ids, ids[1:]))}


def build_libraries(programs):
    """Builds the libraries of the checkout that has `programs` as its build/bin, or of this one, and returns it."""
    checkout = os.path.dirname(os.path.dirname(programs)) if programs else ROOT
    subprocess.run(["make", "-s", "-C", checkout, "-j%d" % (os.cpu_count() or 1), "library", "node-library"],
                   check=True, stdout=sys.stderr)
    return checkout


def compile_program(checkout, name, directory):
    library, program = os.path.join(checkout, "build", "library"), os.path.join(directory, name)
    subprocess.run(["cc", "-O2", "-I", checkout, "-I", ROOT, os.path.join(PROGRAMS, name + ".c"), "-L", library,
                    "-l:libchangeagent.so.1", "-Wl,-rpath," + library, "-o", program], check=True)
    return program


class Libraries:
    def __init__(self, system, programs, validator_url):
        checkout = build_libraries(programs)
        self.commands = {
            "C": [compile_program(checkout, "puts", system.base)],
            "Python": ["env", "PYTHONPATH=" + os.path.join(checkout, "client", "python"), sys.executable, "-B",
                       os.path.join(PROGRAMS, "puts.py")],
            "Node": ["node", os.path.join(PROGRAMS, "puts.mjs"), os.path.join(checkout, "build", "node", "index.js")]}
        self.system, self.validator_url, self.has_validator, self.runs = system, validator_url, False, itertools.count()

    def run(self, language, terms, is_validated, load):
        endpoint = self.system.leader_node().places()["api"]
        if is_validated and not self.has_validator:
            subprocess.run([os.path.join(self.system.tool.BIN, "changeagent"), "validator", "set", "slow", "--url",
                            self.validator_url, "--prefix", VALIDATED_PREFIX, "--endpoints", endpoint],
                           check=True, stdout=subprocess.DEVNULL)
            self.has_validator = True
        for seconds in load.warm, load.seconds:
            prefix = "%s%d/" % (VALIDATED_PREFIX * is_validated, next(self.runs))
            output = subprocess.check_output(self.commands[language] + [
                endpoint, terms, prefix, *map(str, (load.outstanding, load.size, seconds))], text=True)
        return figures_of(output, load.seconds)
