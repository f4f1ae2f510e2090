"""Reads the requests and routes of the checkout that is tested, and the fields that the manual lists as visible."""
import collections
import glob
import os
import re

from kit.files import read_text
from kit.harness import ROOT, check, tool

CHECKOUT = os.path.dirname(os.path.dirname(os.path.abspath(tool.BIN)))
Route = collections.namedtuple("Route", "name method path right parameters")


def read(pattern, root=CHECKOUT):
    paths = glob.glob(os.path.join(root, pattern), recursive=True)
    check(len(paths) == 1, "expected one file %s in %s, found %d" % (pattern, root, len(paths)))
    return read_text(paths[0])


def client_requests():
    """Returns a map from each request type to the names of its fields. `credit` is left out, because it has no reply.
    clients/beats.py checks that it affects only its own connection."""
    text = read("protocol/**/messages.def")
    found = re.findall(r"^REQUEST\(\w+,\s*(\w+),\s*\d+,\s*CLIENT,(.*?)^END\(", text, re.M | re.S)
    return {name: re.findall(r"^\s+[A-Z0-9]+\(%s,\s*(\w+)," % name, body, re.M)
            for name, body in found if name != "credit"}


def routes():
    text = read("gateway/**/routes.def").replace("\\\n", " ")
    names = dict(re.findall(r'^PARAM\((\w+),\s*"([^"]+)"', text, re.M))
    groups = dict(re.findall(r"^#define (PARAMS_\w+)(.*)", text, re.M))

    def expand(expression):
        own = [names[name] for name in re.findall(r"\bP\((\w+)\)", expression)]
        return own + [name for group in re.findall(r"PARAMS_\w+", expression) for name in expand(groups[group])]
    rows = re.findall(r'^ROUTE\((\w+),\s*(\w+),\s*"([^"]+)",\s*(\w+),\s*([^"]+),\s*"', text, re.M)
    check(len(rows) == len(re.findall(r"^ROUTE\(", text, re.M)), "a line of routes.def has an unknown form")
    return [Route(*row[:4], expand(row[4])) for row in rows]


CONSUL_ROUTES = re.findall(r"^CONSUL_ROUTE\((\w+),", read("gateway/**/routes.def"), re.M)


def visible_fields():
    """Returns a map from the title of each row in the manual's table to its fields."""
    section = read("docs/guarantees.md", ROOT).partition("\n## What tenants can see of each other\n")[2]
    rows = re.findall(r"^\| \*\*(.+?)\*\*.*\|(.*)\|$", section.partition("\n## ")[0], re.M)
    check(rows, "docs/guarantees.md has no table of what tenants can see of each other")
    return {title: re.findall(r"`(.+?)`", fields) for title, fields in rows}
