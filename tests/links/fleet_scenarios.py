"""A whole fleet behind one link."""
from collections.abc import Callable

from kit import slow_fleet
from kit.harness import Sandbox, check


def fleet_on_one_link(sandbox: Sandbox) -> None:
    outcome = slow_fleet.deliver(sandbox, watchers=1300, size=1000000, kbit=30000)
    check(outcome.slowest_s <= 2 * outcome.usual_s + 0.5, "the fast machine needed %.2f s" % outcome.slowest_s)


SCENARIOS: dict[str, Callable[[Sandbox], None]] = {"fleet_on_one_link": fleet_on_one_link}
