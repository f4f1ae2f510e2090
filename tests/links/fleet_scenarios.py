"""A whole fleet behind one link."""
from collections.abc import Callable

from kit import slow_fleet
from kit.harness import Sandbox, check


def check_fast_machine(outcome: slow_fleet.Outcome) -> None:
    check(outcome.slowest_s <= 2 * outcome.usual_s + 0.5, "the fast machine needed %.2f s" % outcome.slowest_s)


def fleet_on_one_link(sandbox: Sandbox) -> None:
    check_fast_machine(slow_fleet.deliver(sandbox, watchers=1300, size=1000000, kbit=30000))


def slow_and_fast_site(sandbox: Sandbox) -> None:
    check_fast_machine(slow_fleet.deliver_to_two_sites(sandbox, watchers=40, size=800000, kbit=4000))


SCENARIOS: dict[str, Callable[[Sandbox], None]] = {"slow_and_fast_site": slow_and_fast_site,
                                                   "fleet_on_one_link": fleet_on_one_link}
