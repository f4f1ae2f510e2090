"""Runs the command line and other programs to their end."""
import json
import os
import subprocess

from kit.harness import PATIENCE_S, check, tool

CHANGEAGENT = os.path.join(tool.BIN, "changeagent")
CHANGEAGENTD = os.path.join(tool.BIN, "changeagentd")
CONVERT = os.path.join(tool.BIN, "changeagent-convert")
CORRUPT, RETRY, USAGE = 113, 111, 2  # exit codes


def execute(*argv, code=None, timeout=120, **options):
    """Runs a program, and returns the CompletedProcess with its output as strings. If `code` is given, the program
    must exit with it."""
    done = subprocess.run(argv, capture_output=True, errors="replace", check=False, timeout=timeout, **options)
    check(code in (None, done.returncode), "%s: exit code %d, not %s: %s" % (
        " ".join(map(str, argv))[:500], done.returncode, code, (done.stdout + done.stderr)[-3000:]))
    return done


def output_of(*argv):
    return execute(*argv, code=0).stdout


def run_argv(argv, seconds=PATIENCE_S):
    """Returns the exit code, the standard output and the standard error."""
    done = execute(*argv, timeout=seconds)
    return done.returncode, done.stdout, done.stderr


def run_merged(argv, seconds=PATIENCE_S, words=None):
    """Returns the exit code, and both outputs as one string. `words` is the standard input."""
    done = execute(*argv, timeout=seconds, input=words)
    return done.returncode, done.stdout + done.stderr


def cli(*words, code=0, **environment):
    """Runs the command line. Returns its standard output, or its standard error if it is expected to fail."""
    done = execute(CHANGEAGENT, *words, code=code, env=dict(os.environ, **environment))
    return done.stdout if code == 0 else done.stderr


def run_offline(*words, data=None):
    """Runs the command line. Returns the exit code, the standard output as bytes, and the standard error."""
    done = subprocess.run([CHANGEAGENT, *words], input=data, capture_output=True, check=False, timeout=PATIENCE_S)
    return done.returncode, done.stdout, done.stderr.decode()


def endpoints_of(nodes):
    return ",".join(node.places()["api"] for node in nodes)


def run_cli(nodes, *words, seconds=90):
    return run_argv([CHANGEAGENT, *words, "--endpoints", endpoints_of(nodes)], seconds)


def command_at(nodes, *words, seconds=PATIENCE_S):
    return run_merged([CHANGEAGENT, *words, "--endpoints", endpoints_of(nodes)], seconds)


def command(node, *words):
    """Runs a command at this node. It must succeed. Returns its standard output."""
    return cli(*words, "--endpoints", node.places()["api"])


def check_exit(node, *words, code=0, says=()):
    """Runs a command at this node, and checks its exit code, and that its standard error contains each string."""
    done = execute(CHANGEAGENT, *map(str, words), "--endpoints", node.places()["api"], code=code)
    check(all(text in done.stderr for text in says), "%r does not say %r: %s" % (words, says, done.stderr))
    return done.stdout + done.stderr


def bench(node, *more):
    row = json.loads(command(node, "bench", "-o", "json", "--warm", "0", *more))
    check(row["errors"] == 0, "%d writes failed" % row["errors"])
    return row


def make_certificate(certificate, key, name, address="127.0.0.1"):
    """Writes a self-signed certificate for TLS, and its key."""
    execute("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
            "-subj", "/CN=" + name, "-addext", "subjectAltName=IP:" + address, "-keyout", key, "-out", certificate,
            code=0)
