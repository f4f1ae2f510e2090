"""Support for mirrors (local copies of a key prefix) under uWSGI, which forks without running Python's fork hooks.

A worker that is forked while another thread holds or awaits the interpreter lock can hang. So in the parent process,
which loads the application, a mirror's background thread runs only while the application is waiting for the mirror."""
from __future__ import annotations

import os
import sys
from typing import Any, Callable

NO_THREADS = "uWSGI does not let threads run between requests; start it with --enable-threads"
HOOK_OPTIONS = ("py-call-fork-hooks", "py-call-uwsgi-fork-hooks")


def _server() -> Any:
    """The module that uWSGI embeds, or None."""
    module = sys.modules.get("uwsgi")
    return module if hasattr(module, "worker_id") else None


def will_fork() -> bool:
    """Whether this process loads the application, and then forks workers from it."""
    uwsgi = _server()
    if uwsgi is None or uwsgi.worker_id() != 0 or any(name in uwsgi.opt for name in HOOK_OPTIONS):
        return False
    return bool(uwsgi.masterpid() == os.getpid() if uwsgi.masterpid() else uwsgi.numproc > 1)


def stops_threads() -> bool:
    return not getattr(_server(), "has_threads", True)


def call_in_workers(function: Callable[[], None]) -> None:
    """Arranges for `function` to run in each worker after the fork. uWSGI has only one post-fork hook, so the
    application may replace this hook later."""
    uwsgi = _server()
    earlier = getattr(uwsgi, "post_fork_hook", None)

    def hook() -> None:
        function()
        if earlier is not None:
            earlier()
    uwsgi.post_fork_hook = hook
