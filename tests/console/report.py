"""report.py ENDPOINT NAME COUNT CHANGE: sends the reports of COUNT consumers of the prefix NAME/.

Every thousandth has failed on the change, and the others have it."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "bench"))
from fleet_names import create_names  # noqa: E402


def main(endpoint, name, count, change):
    names = ["%s.%d" % (name, number) for number in range(count)]
    create_names([endpoint], names[::1000], name + "/", change - 1, flags=0, failure="check: exit code 1",
                 failed_at=change)
    del names[::1000]
    create_names([endpoint], names, name + "/", change, flags=0)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4]))
