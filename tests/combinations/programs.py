"""How each kind of consumer is started, and how each kind of writer writes.

A consumer function gets the world and the options (since, cursor, now, oldest, consumer, checkpoint, tags), and returns
a command. README.md describes what that command must print."""
import json
import os
import urllib.parse

from product import HERE, PYTHON


def flags(world, options):
    """The options as `changeagent follow` takes them. The C consumer takes the same."""
    words = ["--endpoints", ",".join(world.endpoints)] + (["--credentials", world.credentials] if world.client else [])
    for name, value in options.items():
        if name == "tags":
            words += [word for tag in value for word in ("--tag", tag)]
        else:
            words += ["--" + name] if value is True else ["--" + name, str(value)]
    return words


def as_json(world, options):
    return json.dumps({"endpoints": world.endpoints, "credentials": world.credentials, "follow": options})


def command_line(world, options):
    return [world.product.command, "follow", "-o", "ndjson", *flags(world, options)]


def command_for_each(world, options):
    return [world.product.command, "follow", "-o", "json", *flags(world, options), "--", "cat"]


def c_library(world, options):
    return [world.product.c_consumer, *flags(world, options)]


def python_library(world, options):
    return [PYTHON, os.path.join(HERE, "consumer.py"), "blocking", as_json(world, options)]


def asyncio_library(world, options):
    return [PYTHON, os.path.join(HERE, "consumer.py"), "asyncio", as_json(world, options)]


def node_library(world, options):
    library = os.path.join(world.product.root, "build", "node", "index.js")
    return ["node", os.path.join(HERE, "consumer.mjs"), library, as_json(world, options)]


def gateway_events(world, options):
    query = [("tag", tag) for tag in options.get("tags", ())]
    query += [(name, "true" if value is True else value) for name, value in options.items()
              if name not in ("tags", "now")]
    return [PYTHON, "-S", os.path.join(HERE, "consumer_events.py"), str(world.gateway()), urllib.parse.urlencode(query)]


# ---- writers: each writes the drafts as one put, and returns the id of the last change ----


def fields(draft):
    named = {"key": draft.key, "tags": list(draft.tags or ()), "data": draft.data, "delete": draft.delete}
    return {name: value for name, value in named.items() if value}


def write_by_protocol(world, drafts):
    return world.put({"changes": [fields(draft) for draft in drafts]})["last_id"]


def write_by_command_line(world, drafts):
    if all(draft.tags is None for draft in drafts):
        words = ["delete", *(draft.key for draft in drafts)]
    else:
        words = ["put", "--changes", world.path("changes.ndjson")]
        with open(words[-1], "w") as file:
            file.writelines(json.dumps(fields(draft)) + "\n" for draft in drafts)
    return json.loads(world.command(*words, "-o", "json"))["last_id"]
