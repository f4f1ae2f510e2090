"""A plugin of pytest that ends its output with the lines that scripts/suites.sh counts."""
import collections


class Totals:
    def __init__(self):
        self.outcomes, self.lines, self.repeats = {}, [], 0

    def pytest_runtest_logreport(self, report):
        """A test has a report for each phase. One that fails in any of them has failed."""
        if report.failed or (report.nodeid not in self.outcomes and (report.skipped or report.when == "call")):
            self.outcomes[report.nodeid] = report.outcome
        if report.skipped:
            self.lines.append("skipped: %s: %s" % (report.nodeid, report.longrepr[2].removeprefix("Skipped: ")))
        for name, reason in report.user_properties:
            if name == "repeated":
                self.repeats += 1
                self.lines.append("repeated: %s: %s" % (report.nodeid, reason))
            elif name == "figure":
                self.lines.append(reason)

    def pytest_collectreport(self, report):
        if report.failed:
            self.outcomes[report.nodeid] = report.outcome

    def pytest_unconfigure(self):
        counts = collections.Counter(self.outcomes.values())
        print(*self.lines, "%d repeats after a stall" % self.repeats,
              "%(passed)d passed, %(failed)d failed, %(skipped)d skipped" % counts, sep="\n", flush=True)
