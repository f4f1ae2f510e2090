"""Writes a client's warnings to the logger `changeagent`."""
from __future__ import annotations

import logging
from typing import Callable, Dict


class Log:
    """Logs each distinct line at most once a minute."""

    def __init__(self, clock_ms: Callable[[], int]) -> None:
        self._clock_ms, self._logger = clock_ms, logging.getLogger("changeagent")
        self._logged: Dict[str, int] = {}

    def __call__(self, event: str, about: str) -> None:
        line, now = "%s %s" % (event, about), self._clock_ms()
        if now >= self._logged.get(line, -60000) + 60000:
            self._logged[line] = now
            self._logger.warning(line)
