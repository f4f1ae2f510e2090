"""The scenarios of tests/links as tests, for `make links`. Most wait for their link, so they run at the same time."""
import os
import signal
import sys

import pytest
from kit.harness import ROOT, long_only

sys.path.insert(0, os.path.join(ROOT, "tests", "links"))
import client_scenarios  # noqa: E402
import fleet_scenarios  # noqa: E402
import server_scenarios  # noqa: E402

TIME_LIMIT_S = 900


def as_test(scenario, mark):
    @mark
    @long_only
    def test(sandbox):
        signal.alarm(TIME_LIMIT_S)
        scenario(sandbox)
    vars(test).update(vars(getattr(scenario, "func", scenario)))  # its marks
    return test


for scenarios, group in ((server_scenarios.SCENARIOS | client_scenarios.SCENARIOS, pytest.mark.idle),
                         (server_scenarios.HEAVY_SCENARIOS | fleet_scenarios.SCENARIOS, pytest.mark.alone)):
    globals().update({"test_" + name: as_test(scenario, group) for name, scenario in scenarios.items()})
