"""The tables from which a seed draws its scenario, and the pairs of choices that cannot occur together."""
import functools
import itertools
import random
from collections import namedtuple

import copies
import events
import follower_events
import key_events
import programs
import state_events
import watchers
import write_events
import writers
from filters import CREDENTIALS, FILTERS
from validator import Behavior

# starts: the words of STARTS that it knows. is_costly: it starts a process for each change.
Consumer = namedtuple("Consumer", "command starts prints_positions is_costly", defaults=(True, False))
Scenario = namedtuple("Scenario", "seed choices steps")  # steps: (event, whether the consumer then catches up)

POSITIONS = {"id", "cursor", "now", "oldest"}
CONSUMERS = {
    "command line": Consumer(programs.command_line, POSITIONS | {"name", "checkpoint"}, prints_positions=False),
    "follow -- CMD": Consumer(programs.command_for_each, POSITIONS | {"name"}, prints_positions=False, is_costly=True),
    "C": Consumer(programs.c_library, POSITIONS | {"name", "checkpoint"}),
    "Python": Consumer(programs.python_library, POSITIONS | {"name", "checkpoint"}),
    "asyncio": Consumer(programs.asyncio_library, POSITIONS | {"name", "checkpoint"}),
    "Node": Consumer(programs.node_library, POSITIONS | {"name", "checkpoint"}),
    "gateway events": Consumer(programs.gateway_events, POSITIONS),
    "gateway worker": Consumer(programs.gateway_worker, {"name", "id", "oldest"}),
    "gateway copy": Consumer(programs.gateway_copy, {"checkpoint"}),
}
FOLLOW = {"gateway worker", "gateway copy"}

# Each word of a start gives options.
START_WORDS = {
    "id": lambda play: {"since": play.random.randint(0, play.world.log.head)},
    "cursor": lambda play: {"cursor": play.random.choice(play.cursors)},
    "now": lambda play: {"now": True},
    "oldest": lambda play: {"oldest": True},
    "name": lambda play: {"consumer": programs.reader_name(play.credentials.client)},
    "checkpoint": lambda play: {"checkpoint": True},
}
STARTS = ["id", "cursor", "now", "oldest", "name", "checkpoint", "name+id", "name+cursor", "name+now", "name+oldest",
          "checkpoint+cursor", "checkpoint+name", "checkpoint+name+cursor"]

# The earlier release whose programs and libraries the consumer may use.
RELEASES = ["none", "1.5.0"]

COPIES = {
    "Python mirror": functools.partial(copies.Mirror, command=programs.python_mirror),
    "Node mirror": functools.partial(copies.Mirror, command=programs.node_mirror),
    "sync": copies.SyncDirectory,
    "sync --sqlite": copies.SyncFile,
}
WATCHERS = {
    "none": None,
    "Python, pages of 1": functools.partial(watchers.Stepped, page_size=1),
    "Python, pages of 4": functools.partial(watchers.Stepped, page_size=4),
    "asyncio": functools.partial(watchers.Process, command=programs.asyncio_watcher),
    "command line": functools.partial(watchers.Process, command=programs.command_line_watcher),
    "C": functools.partial(watchers.Process, command=programs.c_watcher),
    "Node": functools.partial(watchers.Process, command=programs.node_watcher),
    **COPIES,
}

WRITERS = {
    "protocol": writers.Protocol,
    "command line": functools.partial(writers.CommandLine, is_named=False),
    "command line, named": functools.partial(writers.CommandLine, is_named=True),
    "gateway POST": functools.partial(writers.GatewayPost, is_named=False),
    "gateway POST, named": functools.partial(writers.GatewayPost, is_named=True),
    "gateway PUT": functools.partial(writers.GatewayPut, is_named=False),
    "gateway PUT, named": functools.partial(writers.GatewayPut, is_named=True),
}

VALIDATORS = {
    "none": None,
    "accepting": Behavior(rejects=False),
    "rejecting": Behavior(),
    "slow": Behavior(delay_s=0.06),
    "failing, on_failure reject": Behavior(failure_rate=0.2),
    "failing, on_failure accept": Behavior(failure_rate=0.2, on_failure="accept"),
    "dead, on_failure accept": Behavior(is_dead=True, on_failure="accept"),
}

LOGS = {
    "empty": events.empty_log,
    "written": events.written_log,
    "trimmed": events.trimmed_log,
    "with a checkpoint": events.log_with_checkpoint,
    "trimmed, with a checkpoint": events.trimmed_log_with_checkpoint,
}

NODES = {"one": 1, "three": 3, "one and a replica": 2}

EVENTS = {
    "writes": events.writes,
    "burst": events.burst,
    "deletions": events.deletions,
    "tagged deletions": events.tagged_deletions,
    "quiet": events.quiet,
    "trim": events.trim,
    "quiet trim": events.quiet_trim,
    "checkpoint": events.checkpoint,
    "restore": events.restore,
    "lossless failover": events.lossless_failover,
    "failover": events.failover,
    "rejoined server": events.rejoined_server,
    "two forks": events.two_forks,
    "renewed certificate": events.renewed_certificate,
    "new key": events.new_key,
    "killed node": events.killed_node,
    "killed consumer": events.killed_consumer,
    "cancelled consumer": events.cancelled_consumer,
    "paused consumer": events.paused_consumer,
    "slow consumer": events.slow_consumer,
    "new validator": write_events.new_validator,
    "reused name": write_events.reused_name,
    "conditions": write_events.conditions,
    "pipeline": write_events.pipeline,
    "flood": write_events.flood,
    "quota": write_events.quota,
    "node killed in flight": write_events.node_killed_in_flight,
    "gateway killed in flight": write_events.gateway_killed_in_flight,
    "validator killed in flight": write_events.validator_killed_in_flight,
    "expiry": key_events.expiry,
    "forgotten deletions": key_events.forgotten_deletions,
    "lagging node": key_events.lagging_node,
    "disturbed state": state_events.disturbed_state,
    "fork in a state": state_events.fork_in_state,
    "killed in a reset": follower_events.killed_in_reset,
    "grown filter": follower_events.grown_filter,
    "shrunk filter": follower_events.shrunk_filter,
    "grown certificate": follower_events.grown_certificate,
    "shrunk certificate": follower_events.shrunk_certificate,
    "sleeper": follower_events.sleeper,
    "undone failover": follower_events.undone_failover,
    "other release": follower_events.other_release,
    "second process": follower_events.second_process,
}
FAILOVERS = {"lossless failover", "failover", "rejoined server", "undone failover"}
STATES = {"disturbed state", "fork in a state", "killed in a reset"}
OPTIONS, GRANTS = {"grown filter", "shrunk filter"}, {"grown certificate", "shrunk certificate"}
# These choices need a consumer with a name.
NAMED = {*(("event", name) for name in OPTIONS | {"killed in a reset", "sleeper", "undone failover", "other release",
                                                  "second process"}),
         ("release", "1.5.0")}
FORKS = FAILOVERS | {"restore", "two forks", "fork in a state"}

# A scenario has one choice of each of these, and several different events. A choice is (dimension, name).
DIMENSIONS = {"consumer": CONSUMERS, "start": STARTS, "filter": FILTERS, "credentials": CREDENTIALS, "writer": WRITERS,
              "validator": VALIDATORS, "log": LOGS, "nodes": NODES, "watcher": WATCHERS, "release": RELEASES}
# All others have the weight 1. Choices that need more processes are drawn less often.
WEIGHTS = {("nodes", "one and a replica"): 0.5, **{("event", name): 5 for name in FAILOVERS},
           ("nodes", "three"): 0.15, ("writer", "protocol"): 3, ("writer", "command line"): 0.7,
           ("writer", "command line, named"): 0.7, ("validator", "none"): 3, ("event", "gateway killed in flight"): 1.5,
           ("event", "trim"): 2, ("event", "killed consumer"): 2, ("watcher", "none"): 6,
           ("event", "disturbed state"): 8, ("event", "fork in a state"): 4, ("event", "killed in a reset"): 12,
           ("event", "grown filter"): 5, ("event", "shrunk filter"): 3, ("event", "sleeper"): 5,
           ("event", "grown certificate"): 8, ("event", "shrunk certificate"): 5, ("event", "undone failover"): 30,
           ("event", "other release"): 5, ("credentials", "tenant"): 2, ("release", "none"): 5, ("release", "1.5.0"): 3,
           **{("watcher", name): 0.7 for name in ("Python, pages of 1", "C", "sync", "sync --sqlite")},
           **{("watcher", name): 0.6 for name in ("Python, pages of 4", "command line")},
           **{("watcher", name): 0.5 for name in ("asyncio", "Node", "Python mirror", "Node mirror")},
           **{("consumer", name): 2 for name in FOLLOW},
           **{("start", name): 3 if "name" in name else 1.6 for name in STARTS if "checkpoint" in name}}

# Why two choices cannot occur together: the reason, their dimensions, and a test of their names.
CONFLICTS = [
    ("the gateway and `follow -- CMD` load no checkpoints", "consumer", "start",
     lambda consumer, start: "checkpoint" in start and "checkpoint" not in CONSUMERS[consumer].starts),
    ("of the gateway's clients, only a worker resumes by its name", "consumer", "start",
     lambda consumer, start: "name" in start and "name" not in CONSUMERS[consumer].starts),
    ("/follow takes no cursor of another route, and a worker needs a name", "consumer", "start",
     lambda consumer, start: consumer in FOLLOW and (
         start in POSITIONS or not set(start.split("+")) <= CONSUMERS[consumer].starts)),
    ("/follow selects only by tag, and a copy needs one", "consumer", "filter",
     lambda consumer, name: consumer in FOLLOW and FILTERS[name].is_by_key or
     (consumer, name) == ("gateway copy", "none")),
    ("/follow selects only by tag, and a copy needs one", "consumer", "credentials",
     lambda consumer, credentials: consumer in FOLLOW and credentials == "by key"),
    ("the clients of /follow use no program of a release", "consumer", "release",
     lambda consumer, release: consumer in FOLLOW and release != "none"),
    ("the clients of /follow use no program of a release", "consumer", "event",
     lambda consumer, event: consumer in FOLLOW and event == "other release"),
    ("checkpoints have no filter by key", "filter", "start",
     lambda name, start: FILTERS[name].is_by_key and "checkpoint" in start),
    ("permissions by key need a filter within the granted prefix", "credentials", "filter",
     lambda credentials, name: credentials == "by key" and name not in ("a key", "a prefix")),
    ("permissions by key do not cover checkpoints", "credentials", "start",
     lambda credentials, start: credentials == "by key" and "checkpoint" in start),
    ("only a consumer with checkpoints reads a state", "start", "event",
     lambda start, event: event in STATES and "checkpoint" not in start),
    ("only a consumer with checkpoints reads a state", "consumer", "event",
     lambda consumer, event: event in STATES and "checkpoint" not in CONSUMERS[consumer].starts),
    ("only a consumer with checkpoints reads a state", "filter", "event",
     lambda name, event: event in STATES and FILTERS[name].is_by_key),
    ("only a consumer with checkpoints reads a state", "credentials", "event",
     lambda credentials, event: event in STATES and credentials == "by key"),
    *(("this needs a named consumer", "start", dimension,
       lambda start, name, dimension=dimension: (dimension, name) in NAMED and "name" not in start)
      for dimension in ("event", "release")),
    *(("of the gateway's clients, only a worker resumes by its name", "consumer", dimension,
       lambda consumer, name, dimension=dimension:
       (dimension, name) in NAMED and "name" not in CONSUMERS[consumer].starts)
      for dimension in ("event", "release")),
    ("no earlier release takes part", "release", "event",
     lambda release, event: event == "other release" and release == "none"),
    ("only a tenant follows the tags of its certificate", "credentials", "event",
     lambda credentials, event: event in GRANTS and credentials != "tenant"),
    ("the gateway's clients are not told about its certificate", "consumer", "event",
     lambda consumer, event: event in GRANTS and consumer.startswith("gateway")),
    ("the rule for watchers does not know a history that returns", "watcher", "event",
     lambda watcher, event: event == "undone failover" and watcher != "none"),
    ("without credentials there is no certificate", "credentials", "event",
     lambda credentials, event: credentials == "none" and event in ("renewed certificate", "new key")),
    ("a failover needs a replica, and a restore is played without one", "nodes", "event",
     lambda nodes, event: event == "restore" if "replica" in nodes else event in FAILOVERS),
    ("only one event of a scenario begins new histories", "event", "event",
     lambda one, other: one != other and {one, other} <= FORKS),
    ("only a write with a name can be sent again", "writer", "event",
     lambda writer, event: event == "reused name" and writer != "protocol" and "named" not in writer),
    ("the writer uses no gateway", "writer", "event",
     lambda writer, event: event == "gateway killed in flight" and "gateway" not in writer),
    ("no validator is running", "validator", "event",
     lambda validator, event: event == "validator killed in flight" and (validator == "none" or "dead" in validator)),
    ("a flood is cheap only if a failed validator keeps it out of the log", "validator", "event",
     lambda validator, event: event == "flood" and (validator == "none" or "on_failure accept" in validator)),
]


def is_missing(product, choice):
    """Whether the choice needs the earlier release, and that is not built."""
    return not product.earlier and choice in (("release", "1.5.0"), ("event", "other release"))


def reduced(product, scenario):
    """Leaves out the earlier release if it is not built."""
    if product.earlier:
        return scenario
    return Scenario(scenario.seed, scenario.choices | {"release": "none"},
                    [step for step in scenario.steps if step[0] != "other release"])


@functools.cache
def conflict(one, other):
    """The reason why these two choices cannot occur together, or None."""
    for reason, first, second, applies in CONFLICTS:
        for a, b in ((one, other), (other, one)):
            if (a[0], b[0]) == (first, second) and applies(a[1], b[1]):
                return reason
    return None


def pairs(choices):
    return {(a, b) for a, b in itertools.combinations(sorted(set(choices)), 2) if a[0] != b[0] or a[0] == "event"}


def all_choices():
    return [(dimension, name) for dimension, names in {**DIMENSIONS, "event": EVENTS}.items() for name in names]


def draw(seed):
    """The dimensions are drawn in a random order, so that a choice with many conflicts does not become rare."""
    source, chosen = random.Random(seed), []

    def add(dimension):
        possible = [choice for choice in all_choices() if choice[0] == dimension and choice not in chosen and
                    not any(conflict(choice, other) for other in chosen)]
        chosen.extend(source.choices(possible, [WEIGHTS.get(choice, 1) for choice in possible]))
        return chosen[-1][1]
    choices = {dimension: add(dimension) for dimension in source.sample(list(DIMENSIONS), len(DIMENSIONS))}
    steps = [(add("event"), source.random() < 0.4) for _ in range(source.randint(3, 6))]
    return Scenario(seed, {dimension: choices[dimension] for dimension in DIMENSIONS}, steps)
