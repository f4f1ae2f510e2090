"""The loads of scripts/bench-rivals. Each starts its own clusters, and yields rows: a title, the figures of each
system, and for a rate the ratio of ours to each other system."""
import contextlib
import functools
import itertools
import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time

import consuming
import msgpack
import zmq
from libraries import Libraries, slow_validator
from systems import RIVALS, EtcdForManyKeys, Load, Ours, install, port_of, result_of, tool

FULL_SPEED = 256  # outstanding writes
ROUND_TRIP_MS, LONG_ROUND_TRIP_MS = 40, 200
VALIDATOR_MS = 50
FOREVER_S = 3600
UNCACHED_KEYS = 300_000  # ten times as many as the cache of a node holds, with the default size


@contextlib.contextmanager
def clusters(names, *arguments, rivals=RIVALS):
    with contextlib.ExitStack() as stack:
        base = stack.enter_context(tempfile.TemporaryDirectory(prefix="changeagent-rivals."))
        systems = [make(base, *arguments) for make in [rivals.get("ours", Ours)] + [rivals[name] for name in names]]
        for system in systems:
            stack.callback(system.stop)
            system.start()
        yield systems


@contextlib.contextmanager
def in_background(system, load, port=None):
    process = system.begin(load, port)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def only_etcd(options):
    return [name for name in options.only if name == "etcd"]


def measure(system, load):
    before = system.cpu_seconds()
    row = system.run(load)
    # The processor time includes the warm-up, which the measurement of the load leaves out.
    requests = row["acked_per_s"] * (load.seconds + load.warm)
    return dict(row, server_cpu_s_per_10k=round((system.cpu_seconds() - before) / requests * 1e4, 3))


def medians(turns):
    return {system: {name: statistics.median(turn[system][name] for turn in turns) for name in figures}
            for system, figures in turns[0].items()}


def ratios(turns, rate):
    return {system: round(statistics.median(turn["ours"][rate] / turn[system][rate] for turn in turns), 2)
            for system in turns[0] if system != "ours"}


def compare(title, systems, options, load, take=measure):
    """The systems take turns, in alternating order. Errors are summed, and `max_us` is the worst of all turns."""
    turns = [{system.name: take(system, load) for system in systems[::1 if turn % 2 == 0 else -1]}
             for turn in range(options.turns)]
    row = {"title": title, "outstanding": load.outstanding, **medians(turns), "ratio": ratios(turns, "acked_per_s")}
    for system in systems:
        results = [turn[system.name] for turn in turns]
        row[system.name].update(errors=sum(result["errors"] for result in results),
                                max_us=max(result["max_us"] for result in results),
                                memory_mb=round(system.peak_memory_bytes() / 1e6))
    return row


def fill(system, options, keys, size):
    """Writes each key once, with at most 2 MiB outstanding."""
    outstanding = max(1, min(FULL_SPEED, (2 << 20) // size))
    result = system.run(Load(outstanding, options.connections, size, FOREVER_S, 0, "fill", keys))
    if result["acked"] != keys:
        raise tool.Failed("%s has acknowledged %d of %d keys" % (system.name, result["acked"], keys))


def writes(options):
    with clusters(options.only) as systems:
        for outstanding in options.outstanding:
            yield compare("writes of %d bytes to new keys" % options.size, systems, options,
                          Load(outstanding, options.connections, options.size, options.seconds))


def overwrites(options, keys, size, outstanding):
    with clusters(options.only) as systems:
        for system in systems:
            fill(system, options, keys, size)
        yield compare("writes of %d bytes among %d keys" % (size, keys), systems, options,
                      Load(outstanding, options.connections, size, options.seconds, 1, "overwrite", keys))


def sizes(options):
    for keys, size, outstanding in ((100_000, 2 << 10, 64), (10_000, 16 << 10, 16), (1000, 256 << 10, 4)):
        yield from overwrites(options, keys, size, outstanding)


def preload(system, options):
    result = system.run(Load(16, options.connections, options.size, FOREVER_S, 0, "preload", options.keys))
    if result["errors"] > 0:
        raise tool.Failed("%s has rejected %d batches of keys" % (system.name, result["errors"]))


def restart_seconds(ours, crashes):
    """From the start of a follower's supervisor until the node is ready. The other nodes share its disk only in this
    benchmark, so they finish their work first."""
    node = next(node for node in ours.cluster.nodes if node is not ours.leader_node())
    (node.kill if crashes else node.stop)()
    ours.wait_until_idle()
    begun = time.monotonic()
    node.start()
    tool.wait_for("%s to be ready" % node.name, lambda: (node.status() or {}).get("ready"), seconds=120)
    return round(time.monotonic() - begun, 2)


def measure_alone(system, load):
    """A system goes on writing for seconds after this load, which would slow down the next one."""
    row = measure(system, load)
    system.wait_until_idle()
    return row


def many_keys(options):
    with clusters(only_etcd(options), rivals={"etcd": EtcdForManyKeys}) as systems:
        ours = systems[0]
        ours.set_retention()
        for system in systems:
            preload(system, options)
            system.wait_until_idle()
        load = Load(64, options.connections, options.size, options.seconds, 1, "overwrite", options.keys)
        yield compare("writes of %d bytes among %d keys, with retention" % (options.size, options.keys), systems,
                      options, load, measure_alone)
        for rival in systems[1:]:
            rival.stop()  # it occupies most of the memory
        ours.run(load)
        yield {"title": "seconds until a follower with these keys is ready again",
               "ours": {"after_kill": restart_seconds(ours, True), "after_stop": restart_seconds(ours, False)}}


def gets(options):
    keys = 20_000

    def beside_writes(system, load):
        writing = Load(FULL_SPEED, options.connections, options.size, load.seconds, load.warm)
        with in_background(system, writing) as writer:
            return dict(system.run(load), writes_per_s=result_of(writer)["acked_per_s"])
    with clusters(options.only if options.against else only_etcd(options)) as systems:
        for system in systems:
            fill(system, options, keys, options.size)
        load = Load(64, options.connections, options.size, options.seconds, 1, "get", keys)
        yield compare("linearizable gets", systems, options, load)
        yield compare("local gets", systems, options, load._replace(mode="local-get"))
        yield compare("linearizable gets beside writes at full speed", systems, options, load._replace(outstanding=4),
                      beside_writes)
        for system in systems:
            fill(system, options, UNCACHED_KEYS, options.size)
            system.wait_until_idle()
        yield compare("linearizable gets among %d keys" % UNCACHED_KEYS, systems, options,
                      load._replace(keys=UNCACHED_KEYS))


def polled_writes(options):
    def beside_gets(system, load):
        with contextlib.ExitStack() as stack:
            for node in system.cluster.nodes:
                reading = Load(1, 1, options.size, FOREVER_S, 0, "get", 1)
                stack.enter_context(in_background(system, reading, port_of(node, "api")))
            return measure(system, load)
    with clusters(options.only if options.against else []) as systems:
        for system in systems:
            fill(system, options, 1, options.size)
        for size, outstanding in itertools.product((options.size, 256 << 10), (1, 64)):
            yield compare("writes of %d bytes, while one key is read at every node" % size, systems, options,
                          Load(outstanding, options.connections, size, options.seconds), beside_gets)


def disk(options):
    keys, size, row = 100_000, 2 << 10, {"title": "bytes on each node for each byte of 100000 values of 2048 bytes"}
    with clusters(only_etcd(options)) as systems:
        for system in systems:
            written, space = system.written_bytes(), system.disk_bytes()
            fill(system, options, keys, size)
            row[system.name] = {"written": round((system.written_bytes() - written) / (3 * keys * size), 2),
                                "space": round((system.disk_bytes() - space) / (3 * keys * size), 2)}
    yield row


@contextlib.contextmanager
def far_away(round_trip_ms=ROUND_TRIP_MS):
    """Yields a function that maps a port to one that is this far away from it."""
    with contextlib.ExitStack() as stack:
        @functools.cache
        def detour(port):
            own = tool.free_ports(1)[0]
            script = os.path.join(os.path.dirname(os.path.realpath(__file__)), "delay_proxy.py")
            proxy = stack.enter_context(subprocess.Popen(
                [sys.executable, script, str(round_trip_ms / 2), "%d:%d" % (own, port)],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            proxy.stdout.readline()
            return own
        yield detour


def distance(options):
    with far_away() as detour, clusters(only_etcd(options), detour) as systems:
        for outstanding in (8, 64):
            yield compare("writes with a round trip of %d ms between servers" % ROUND_TRIP_MS, systems, options,
                          Load(outstanding, options.connections, options.size, options.seconds))


def catch_up(options):
    behind, patience_s = 500_000, 120
    with clusters([]) as (ours,):
        leader = ours.leader_node()
        follower = next(node for node in ours.cluster.nodes if node is not leader)

        def last_id(node):
            return (node.status() or {}).get("last_id", 0)
        with in_background(ours, Load(FULL_SPEED, options.connections, options.size, FOREVER_S)):
            tool.wait_for("a log that is as long as the gap", lambda: last_id(leader) >= behind, every=0.5,
                          seconds=FOREVER_S)
            follower.stop()
            stopped_at = last_id(leader)
            tool.wait_for("the gap", lambda: last_id(leader) >= stopped_at + behind, every=0.5, seconds=FOREVER_S)
            begun, first = time.monotonic(), last_id(leader)
            follower.start()
            gap = behind
            while gap > 0 and time.monotonic() < begun + patience_s:
                head = last_id(leader)
                time.sleep(0.5)
                gap = max(0, head - last_id(follower))
            seconds = time.monotonic() - begun
            yield {"title": "a follower that is %d changes behind, beside writes at full speed" % behind,
                   "ours": {"seconds": round(seconds, 1), "still_behind": gap,
                            "writes_per_s": round((last_id(leader) - first) / seconds),
                            "memory_mb": round(ours.peak_memory_bytes() / 1e6)}}


def watches(options):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with clusters(only_etcd(options)) as systems:
        yield compare("from the acknowledgement to each of 1000 watchers, with 100 writes a second", systems, options,
                      Load(1001, 1001, options.size, options.seconds, 1, "watch", 100))
    with clusters(only_etcd(options)) as systems:
        for system in systems:
            system.run(Load(16, options.connections, options.size, FOREVER_S, 0, "preload", 100_000))
        yield compare("the first state of 100000 keys", systems, options,
                      Load(1, 1, options.size, options.seconds, 1, "read-all", 100_000))


def log_with_hits(ours, options, changes):
    """Writes other keys, and ten changes of one key evenly between them. Returns a function that times a request."""
    client = zmq.Context.instance().socket(zmq.REQ)
    client.linger = 0
    client.connect(ours.leader_node().places()["api"])

    def ask(**fields):
        begun = time.perf_counter()
        client.send(msgpack.packb(fields))
        return msgpack.unpackb(client.recv()), time.perf_counter() - begun
    for _ in range(10):
        ours.run(Load(16, options.connections, 16, FOREVER_S, 0, "preload", changes // 10))
        ask(verb="put", txid=os.urandom(16), body=msgpack.packb({"changes": [{"key": "rare/key"}]}))

    def microseconds(**fields):
        replies = [ask(**fields) for _ in range(200)]
        if any(len(reply.get("changes", ())) != 10 for reply, _ in replies):
            raise tool.Failed("%s does not return the ten changes: %.300r" % (fields["verb"], replies[-1][0]))
        return round(1e6 * statistics.median(seconds for _, seconds in replies))
    return microseconds


def history(options):
    with clusters([]) as (small,), clusters([]) as (large,):
        timers = [log_with_hits(small, options, 100_000), log_with_hits(large, options, options.keys)]
        for fields in {"verb": "key_history", "key": "rare/key"}, {"verb": "list", "prefix": "rare/"}:
            turns = [[timer(**fields) for timer in timers] for _ in range(options.turns)]
            yield {"title": "%s with 10 hits, in 100000 changes and in %d" % (fields["verb"], options.keys),
                   "ours": {"small_us": statistics.median(turn[0] for turn in turns),
                            "large_us": statistics.median(turn[1] for turn in turns),
                            "ratio": round(statistics.median(turn[1] / turn[0] for turn in turns), 2)}}


def libraries(options):
    """Each cluster is written by the libraries of its own checkout."""
    load = Load(64, 1, options.size, options.seconds)
    with clusters(options.only if options.against else []) as systems, slow_validator(VALIDATOR_MS) as url:
        writers = {system.name: Libraries(system, options.against if system.name == "other" else None, url)
                   for system in systems}
        for title, terms, is_validated in (("with a deadline", "deadline", False),
                                           ("with a condition", "condition", False),
                                           ("behind a validator of %d ms" % VALIDATOR_MS, "plain", True),
                                           ("with a deadline, behind that validator", "deadline", True)):
            for language in "C", "Python", "Node":
                yield compare("%s writes keys %s" % (language, title), systems, options, load,
                              lambda system, load: writers[system.name].run(language, terms, is_validated, load))


def consume(options, only_worker=False):
    def read(system, language, detour, is_tenant):
        writing = Load(FULL_SPEED, options.connections, options.size, FOREVER_S, 0)
        with in_background(system, writing) if is_tenant else contextlib.nullcontext():
            return consuming.catch_up(system, language, is_tenant, detour)

    def row(title, rate, take, *how):
        def when_idle(system):
            system.wait_until_idle()
            return take(system, *how)
        turns = [{system.name: when_idle(system) for system in systems[::1 if turn % 2 else -1]}
                 for turn in range(options.turns)]
        return {"title": title, **medians(turns), "ratio": ratios(turns, rate)}

    def catch_ups(title, *how):
        for language in systems[-1].commands:
            yield row("%s catches up %s" % (language, title), "read_per_s", read, language, *how)
    names = [name for name in options.only if name in consuming.FOR_CONSUMERS]
    install([consuming.FOR_CONSUMERS[name] for name in names])
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with clusters(names, rivals=consuming.FOR_CONSUMERS) as systems:
        for system in systems:
            system.prepare(options.size, options.against if system.name == "other" else None)
        if not options.against:
            worker = consuming.build_worker(systems[0].base)
            for whom, is_tenant in (("with all changes", False), ("as one of %d tenants" % consuming.TENANTS, True)):
                yield row("a worker in Go catches up through the gateway %s; NATS in C" % whom, "read_per_s",
                          consuming.catch_up_as_worker, worker, is_tenant)
        if only_worker:
            return
        yield from catch_ups("nearby", int, False)
        for round_trip_ms in (ROUND_TRIP_MS, LONG_ROUND_TRIP_MS):
            with far_away(round_trip_ms) as detour:
                yield from catch_ups("%d ms away" % round_trip_ms, detour, False)
        yield row("%d followers in C catch up together" % consuming.TOGETHER, "read_per_s", consuming.catch_up_together)
        yield row("%d followers in C are live" % consuming.LIVE, "read_per_cpu_s", consuming.follow_live, options.size)
        yield from catch_ups("as one of %d tenants, beside a writer" % consuming.TENANTS, int, True)


LOADS = {"writes": writes, "sizes": sizes, "keys": many_keys, "gets": gets, "polled-writes": polled_writes,
         "disk": disk, "distance": distance, "consume": consume, "catch-up": catch_up,
         "worker": functools.partial(consume, only_worker=True),
         "watch": watches, "history": history, "libraries": libraries}
