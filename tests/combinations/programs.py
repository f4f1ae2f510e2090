"""How each kind of consumer is started.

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
