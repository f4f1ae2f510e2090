"""A whole fleet behind one link."""
from collections.abc import Callable

from kit import slow_fleet
from kit.harness import Sandbox, has_figures


@has_figures
def fleet_on_one_link(sandbox: Sandbox) -> None:
    outcome = slow_fleet.deliver(sandbox, watchers=1300, size=1000000, kbit=30000)
    sandbox.figure("a fast machine beside 1,300 slow watchers", outcome.slowest_s, "s", 2 * outcome.usual_s + 0.5)


@has_figures
def slow_and_fast_site(sandbox: Sandbox) -> None:
    outcome = slow_fleet.deliver_to_two_sites(sandbox, watchers=40, size=800000, kbit=4000)
    sandbox.figure("a fast site beside 40 slow watchers", outcome.slowest_s, "s", 2 * outcome.usual_s + 0.5)


SCENARIOS: dict[str, Callable[[Sandbox], None]] = {"slow_and_fast_site": slow_and_fast_site,
                                                   "fleet_on_one_link": fleet_on_one_link}
