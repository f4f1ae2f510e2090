"""Reads by key and at random points in the past, with the Python library. Each must agree with the model."""
import datetime

from model import KEY_PREFIX, Change
from oracle import Fault

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)


def as_changes(rows):
    return [Change(row.id, row.key, tuple(sorted(row.tags)), row.text(), row.delete) for row in rows if row]


def compare(kind, what, rows, wanted):
    found = as_changes(rows)
    if found != wanted:
        raise Fault(kind, "%s returned the ids %s instead of %s, or other content" % (
            what, [change.id for change in found][:40], [change.id for change in wanted][:40]))


def draw_point(random, log):
    """Returns the argument `at`, and the id that it stands for. Points near the start of the log are likely."""
    near = min(log.head, max(0, log.first_id + random.randint(-2, 1)))
    point = random.choice((near, random.randint(0, log.head), random.randint(log.first_id - 1, log.head)))
    if point == 0 or random.random() < 0.7:
        return point, log.end_of_put(point)
    microseconds = -(-log.times[point] // 1000)
    point = max(later for later in range(point, log.head + 1) if log.times[later] <= microseconds * 1000)
    return EPOCH + datetime.timedelta(microseconds=microseconds), log.end_of_put(point)


def check_point(client, library, random, log, key, prefix):
    at, point = draw_point(random, log)
    what = "at %s (change %d) with the log from %d" % (at, point, log.first_id)
    state = log.state(until=point)
    try:
        compare("wrong past", "get of %r %s" % (key, what), [client.get(key=key, at=at)],
                [state[key]] if key in state else [])
        compare("wrong past", "scan of %r %s" % (prefix, what), client.scan(prefix, at=at),
                [state[name] for name in sorted(state) if name.startswith(prefix)])
    except library.Truncated as error:
        # An id inside a trimmed put does not tell where that put ends.
        is_too_early = (at if isinstance(at, int) else point) < log.first_id - 1
        if not is_too_early or error.earliest_id != log.first_id - 1:
            raise Fault("past not available", "%s: %s" % (what, error)) from error


def check_history(client, log, key):
    """After the retained changes comes the value that the key had where the log begins."""
    retained = [change for change in log.changes[log.first_id - 1:] if change.key == key]
    before = log.newest_of(key, log.first_id - 1)
    compare("wrong history", "history of %r with the log from %d" % (key, log.first_id), client.history(key),
            retained[::-1] + ([before] if before.id and not before.delete else []))


def check_filter(client, random, log, key, prefix):
    options = random.choice(({"key": key}, {"prefix": prefix or "k"}))
    since = random.randint(log.first_id - 1, log.head)
    wanted = [change for change in log.changes[since:]
              if (change.key == key if "key" in options else change.key.startswith(options["prefix"]))]
    compare("wrong list", "list of %s since %d" % (options, since), client.list(since=since, **options), wanted)
    count = client.count(since=since, **options).count
    if count != len(wanted):
        raise Fault("wrong count", "%s since %d: %d instead of %d" % (options, since, count, len(wanted)))


def check(play):
    world, random, library = play.world, play.random, play.world.product.library
    log, access = world.log, world.key_access(random.choice(world.nodes))
    prefix = random.choice([KEY_PREFIX] if world.client else [KEY_PREFIX, "k1", ""])
    keys = sorted({change.key for change in log.changes if change.key and change.key.startswith(prefix)})
    with library.Client(*access.endpoints, credentials=access.credentials, linearizable=True, timeout=120) as client:
        try:
            for key in random.choices(keys + [KEY_PREFIX + "absent"], k=2):
                check_point(client, library, random, log, key, prefix)
            check_history(client, log, key)
            check_filter(client, random, log, key, prefix)
        except library.Error as error:
            raise Fault("read by key failed with %s" % error.name, error.detail) from error
