"""What the log holds before the consumer starts, and what happens while it runs. Each function gets the Play."""
import signal
import time

from model import ACCOUNTS, LEASES, TOTAL, Draft, balances
from oracle import Fault

LARGE = 32 << 10  # two such changes fill a pipe
ACCOUNT_COUNT = 10


# ---- writing ----


def transfer(play, closes_one=False):
    """One put that distributes the balances of some accounts among others, and deletes those that become empty."""
    held, random = balances(play.world.log.state()), play.random
    keys = [ACCOUNTS + str(number) for number in random.sample(range(ACCOUNT_COUNT), 3 if held else ACCOUNT_COUNT)]
    if closes_one:
        closed = random.choice(sorted(held))
        keys = [closed] + [key for key in keys if key != closed]
    amount = sum(held.get(key, 0) for key in keys) if held else TOTAL
    limits = [0, *sorted(random.choice((0, *random.choices(range(amount + 1), k=3))) for _ in keys[1:]), amount]
    if closes_one:
        limits[1] = 0
    play.put_keys([Draft(key, (), "%d:%s" % (end - begin, play.new_data()) if end > begin else "", end == begin)
                   for key, begin, end in zip(keys, limits, limits[1:])])


def writes(play):
    for _ in range(play.random.randint(1, 4)):
        play.write(play.random.randint(1, 4))
    for _ in range(2 if play.watching else 0):
        transfer(play)
        play.watching.advance()
    if play.world.validator and play.world.validator.rejects and play.random.random() < 0.3:
        play.writing.send(play.new_write(is_invalid=True))


def burst(play):
    """Sometimes more than one page, unless the consumer starts a process for each change."""
    is_large = play.random.random() < 0.2 and not play.consumer.is_costly
    for _ in range(3 if is_large else 1):
        play.write(750 if is_large else 130, matching=True)
        play.write(20)


def delete(play, with_tags):
    play.write(2, matching=True, keyed=True)
    state = play.world.log.state(lambda change: not change.key.startswith((ACCOUNTS, LEASES)))
    keys = play.random.sample(sorted(state), min(len(state), play.random.randint(1, 4)))
    play.put([Draft(key, state[key].tags if with_tags else None, "", True) for key in keys])


def deletions(play):
    delete(play, with_tags=False)


def tagged_deletions(play):
    delete(play, with_tags=True)


def quiet(play):
    """Nothing matches for longer than the interval of stored positions, or than a long poll."""
    seconds = play.random.choice((1.5, 1.5, 6))
    for _ in range(3):
        play.write(2, matching=False)
        time.sleep(seconds / 3)


# ---- the log ----


def trim_to(play, first_id):
    play.note("the log is trimmed and starts at %d" % first_id)
    play.world.trim(first_id)
    play.oracle.trimmed()


def trim_log(play):
    """Trims up to the newest checkpoint, to the start of a put, or everything."""
    log = play.world.log
    possible = [first_id for first_id in log.put_starts + [log.head + 1]
                if first_id - log.first_id >= max(1, (log.head + 1 - first_id) // 8)]
    usable = [first_id for first_id in possible if log.checkpoints and first_id <= log.checkpoints[-1].id + 1]
    draw = play.random.random()
    if possible:
        trim_to(play, usable[-1] if usable and draw < 0.7 else play.random.choice(possible[-3:]))


def trim(play):
    """A watcher is often away meanwhile, and misses the deletion of an account."""
    if play.watching and play.random.random() < 0.6:
        transfer(play)
        play.watching.catch_up()
        play.watching.kill()
        transfer(play, closes_one=True)
    writes(play)
    trim_log(play)


def quiet_trim(play):
    """The trim passes the last matching change, but removes none that the consumer lacks."""
    if play.reader.process:
        play.reader.catch_up()
    for _ in range(4):
        play.write(2, matching=False)
    trim_log(play)


def checkpoint(play):
    play.write(2, matching=True, keyed=True)
    scopes = play.random.choice([["*"], ["*", play.scope], [play.scope]]) if play.scope != "*" else ["*"]
    play.note("checkpoints of %s are made at %d" % (scopes, play.world.log.head))
    play.world.checkpoint(scopes)


# ---- new histories ----


def follow_to_the_end(play):
    play.write(1, matching=True)
    play.reader.catch_up()


def maybe_kill(play):
    if play.random.random() < 0.6 and play.reader.process:
        play.reader.catch_up()
        if play.random.random() < 0.5:
            play.note("it is killed")
            play.reader.end(signal.SIGKILL)


def fall_asleep(play):
    """Pausing the gateway's consumer would leave its follower running, in the gateway."""
    play.reader.catch_up()
    if play.random.random() < 0.6 or play.world.gateway_port:
        play.note("it is killed")
        play.reader.end(signal.SIGKILL)
    else:
        play.note("it is paused")
        play.reader.process.send_signal(signal.SIGSTOP)


def settle_start(play):
    reader = play.reader
    if play.oracle.is_oldest and reader.process:  # it must be known in which log it looked for the oldest change
        follow_to_the_end(play)
    if reader.name and reader.process and play.random.random() < 0.6:  # the survivor then knows its name
        reader.catch_up()
        reader.wait_stored(0, "position not stored")


def replace_log(play, keep, begin, loses, prepare=maybe_kill):
    """`keep()` saves the log and returns its head, and `begin(head)` continues from there. `prepare(play)` decides in
    which condition the consumer meets the fork; with None, it is left alone."""
    reader = play.reader
    if prepare:
        settle_start(play)
    fork_id = keep()
    play.note("the log is saved at %d" % fork_id)
    if loses:
        writes(play)
        play.write(1, matching=True)
    if prepare:
        prepare(play)
    play.note("a new history begins")
    begin(fork_id)
    play.oracle.newest_log = play.world.log
    play.writing.forget_writes()
    if reader.named:
        reader.named.on_fork()


def restore(play):
    replace_log(play, play.world.back_up, play.world.restore, play.random.random() < 0.8)
    writes(play)


def force_replica(play, loses, is_killed, prepare=maybe_kill):
    replace_log(play, lambda: play.world.stop_replica(is_killed), play.world.fail_over, loses, prepare)


def maybe_start_old_site(play):
    if play.random.random() < 0.5:
        play.note("the old site returns")
        play.world.start_old_site()
        writes(play)


def failover(play):
    force_replica(play, play.random.random() < 0.8, play.random.random() < 0.6)
    writes(play)
    maybe_start_old_site(play)


def lossless_failover(play):
    """A running named consumer must report its proof even if no change follows."""
    reader = play.reader
    force_replica(play, loses=False, is_killed=False)
    play.world.log.is_lossless = True
    if reader.named and play.random.random() < 0.6:
        if reader.process:
            reader.catch_up()
        else:
            play.note("the operator accepts all positions")
            reader.named.accept()
    writes(play)
    maybe_start_old_site(play)


def rejoined_server(play):
    """The consumer and the watcher know only the old server. When it returns, it replays a log that has passed the
    consumer's position, and the consumer's subscription is connected again by itself."""
    world = play.world
    follow_to_the_end(play)
    force_replica(play, play.random.random() < 0.9, play.random.random() < 0.6, lambda play: play.reader.catch_up())
    writes(play)
    while world.log.head < world.log.parent.head + 2:
        play.write(play.random.randint(1, 4), matching=True)
    if play.random.random() < 0.3:
        play.note("the old site returns")
        world.start_old_site()
    play.note("the old server joins again, empty")
    world.rejoin_old_server()
    writes(play)


def two_forks(play):
    """The consumer sleeps through a loss, and then through a restore whose fork is after its position."""
    world = play.world
    follow_to_the_end(play)
    if world.replicas:
        force_replica(play, True, play.random.random() < 0.6, fall_asleep)
    else:
        replace_log(play, world.back_up, world.restore, True, fall_asleep)
    while world.log.head <= world.log.parent.head:
        writes(play)
    replace_log(play, world.back_up, world.restore, play.random.random() < 0.3, prepare=None)
    writes(play)


# ---- credentials and nodes ----


def renewed_certificate(play):
    play.world.renew_certificate()
    writes(play)


def new_key(play):
    play.world.replace_key()
    writes(play)


def killed_node(play):
    node = play.random.choice(play.world.nodes)
    writes(play)
    play.note("%s is killed" % node.name)
    play.world.kill_node(node)
    if play.world.nodes:
        writes(play)
    play.world.start_node(node)
    writes(play)


# ---- the consumer: it stays in this condition until the scenario lets it catch up ----


def interrupt(play, how):
    play.reader.resume()
    writes(play)
    if play.random.random() < 0.7:
        play.reader.catch_up()
        play.write(3)
    how()
    play.note("it is interrupted at position %d" % play.oracle.low)
    writes(play)


def killed_consumer(play):
    interrupt(play, lambda: play.reader.end(signal.SIGKILL))


def cancelled_consumer(play):
    interrupt(play, play.reader.cancel)


def paused_consumer(play):
    interrupt(play, lambda: play.reader.process and play.reader.process.send_signal(signal.SIGSTOP))


def slow_consumer(play):
    """The handler blocks, because its output is not read. A named consumer must store positions within a page."""
    reader = play.reader
    play.write(1, matching=True)
    reader.catch_up()
    reader.is_slow = True
    third = play.world.log.head + 3
    play.write(28, matching=True, size=LARGE)
    time.sleep(1.1)
    while reader.name and reader.process and reader.unstored(third, ""):
        if play.oracle.low >= third + 20:
            raise Fault("slow consumer stores no position", "it has received change %d, but stored is %s" % (
                play.oracle.low, play.world.stored_position(reader.name)))
        if not reader.read(play.world.patience_s, LARGE):
            raise Fault("missed change", "nothing came after change %d" % play.oracle.low)
        time.sleep(1.1)


# ---- before the start ----


def empty_log(play):
    pass


def written_log(play):
    writes(play)
    tagged_deletions(play)
    writes(play)


def trimmed_log(play):
    written_log(play)
    trim_log(play)


def log_with_checkpoint(play):
    written_log(play)
    checkpoint(play)
    writes(play)


def trimmed_log_with_checkpoint(play):
    log_with_checkpoint(play)
    trim_log(play)
