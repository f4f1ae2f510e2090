"""Events that concern what the cluster knows about a follower: its filter, its copy and its release. Each function gets
the Play."""
import os
import select
import signal
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

import events
import state_events
from filters import FILTERS
from kit.files import read_text
from oracle import Fault

if TYPE_CHECKING:
    from play import Play

GROWTH_WARNING = "grown, but it does not get the earlier changes"


def stop(play: "Play") -> None:
    play.random.choice((state_events.kill_consumer, state_events.cancel_consumer))(play)


def store_head(play: "Play") -> None:
    """Afterwards the consumer is exactly at the head, and no position is in flight."""
    reader = play.reader
    for _ in range(3):
        events.follow_to_the_end(play)
        if reader.name:
            reader.wait_stored(play.world.log.head, "position not stored")
        if reader.process:
            return
    raise Fault("advice does not help", "the consumer ends with %s again and again" % reader.error)


# ---- releases ----


def other_release(play: "Play") -> None:
    """An upgrade or a downgrade justifies no reset."""
    play.reader.resume()
    events.writes(play)
    if play.random.random() < 0.7:
        play.reader.catch_up()
    stop(play)
    play.swap_release()
    events.writes(play)
    play.reader.catch_up()


def upgrade(play: "Play") -> None:
    if play.world.followers is not play.world.product:
        stop(play)
        play.swap_release()


# ---- two processes ----


def second_process(play: "Play") -> None:
    """It must stand by, and print nothing. Then it ends, or the first one does, and it counts as the next start."""
    reader, log = play.reader, play.world.path("second.log")
    upgrade(play)
    store_head(play)
    first = reader.process
    second = reader.spawn(log)
    reader.process = first
    reader.read_until(lambda: None if "standing by" in read_text(log) else ("no standby", "its log line"), every=0.1)
    events.writes(play)
    store_head(play)
    if reader.process is first and (second.poll() is not None or select.select([second.stdout], [], [], 0)[0]):
        raise Fault("two active processes", "the second one has printed or ended: %r" % read_text(log))
    if reader.process is not first or play.random.random() < 0.3:
        second.kill()
        second.wait()
        return
    second.send_signal(signal.SIGSTOP)
    stop(play)
    os.replace(log, play.world.path("consumer.log"))
    reader.process = second
    reader.launch()
    play.oracle.may_reset |= reader.uses_checkpoints
    events.writes(play)
    reader.catch_up()


# ---- filters ----


def change_filter(play: "Play", name: str, grant: int, is_wider: bool, keeps_running: bool = False) -> None:
    """Ends when the consumer has begun its reset, or has stored a position with the new filter."""
    reader, oracle = play.reader, play.oracle
    upgrade(play)
    store_head(play)
    play.write_difference(name, grant)
    store_head(play)
    if not keeps_running:
        stop(play)
    warnings = reader.said().count(GROWTH_WARNING) if reader.process else 0
    may_warn = is_wider or play.filter.is_by_key or FILTERS[name].is_by_key  # a digest cannot be compared
    play.set_filter(name, grant)
    oracle.on_new_filter(is_wider)
    events.writes(play)
    if oracle.grown_at is not None:
        await_reset(play)
        return
    store_head(play)
    if is_wider and GROWTH_WARNING not in reader.said():  # a library does not repeat a line that it has just logged
        raise Fault("no warning after growth", "it has only said %r" % reader.said())
    if not may_warn and reader.said().count(GROWTH_WARNING) > warnings:
        raise Fault("unjustified warning", reader.said())


def await_reset(play: "Play") -> None:
    """A named consumer is often interrupted: before it has noticed the growth, or in the middle of its new state."""
    reader, oracle, draw = play.reader, play.oracle, play.random.random()
    if reader.name and reader.named.is_lenient():  # it would use the old filter's cursor while its row is incomplete
        reader.remember()
    if reader.name and not reader.process and draw < 0.4:
        reader.launch()
        time.sleep(play.random.choice((0.01, 0.03, 0.1, 0.3)))
        stop(play)
    elif not reader.process and draw < 0.7:
        state_events.write_large_state(play)
        state_events.keep_only_state(play)
    play.write(1, matching=True)
    for _ in range(3):
        reader.wake()
        reader.read_until(lambda: None if oracle.grown_at is None else oracle.awaited())
    if oracle.grown_at is not None:
        raise Fault("advice does not help", "the consumer ends with %s again and again" % reader.error)
    if reader.name and play.random.random() < 0.5:
        stop(play)
    else:
        reader.catch_up()
        oracle.check_final_state()


def change_options(play: "Play", is_wider: bool) -> None:
    """If the filter cannot change in this direction, it first changes in the other."""
    def candidates(is_wider: bool) -> list[str]:
        now = play.filter_name
        return [name for name in play.possible_filters()
                if (name in FILTERS[now].wider if is_wider else now in FILTERS[name].wider)]
    for direction in [is_wider] if candidates(is_wider) else [not is_wider, is_wider]:
        change_filter(play, play.random.choice(candidates(direction)), play.grant, direction)


def grown_filter(play: "Play") -> None:
    change_options(play, is_wider=True)


def shrunk_filter(play: "Play") -> None:
    """Growing again is noticed only if the smaller filter was stored."""
    change_options(play, is_wider=False)
    if play.random.random() < 0.5:
        change_options(play, is_wider=True)


def change_certificate(play: "Play", step: int) -> None:
    """Only a tenant without tags follows those of its certificate. Without a name, it must be running to notice."""
    reader = play.reader
    if play.filter_name != "none" and reader.name:
        change_filter(play, "none", play.grant, is_wider=True)
    elif play.filter_name != "none":
        store_head(play)
        stop(play)
        play.note("it starts afresh")
        play.set_filter("none", play.grant)
        reader.start_afresh()
    change_filter(play, "none", play.grant + step, step > 0, not reader.name or play.random.random() < 0.5)


def grown_certificate(play: "Play") -> None:
    change_certificate(play, 1)


def shrunk_certificate(play: "Play") -> None:
    change_certificate(play, -1)


# ---- copies and positions ----


def killed_in_reset(play: "Play") -> None:
    """No release may resume the half of a copy that another has left."""
    state_events.begin_state(play, state_events.keep_only_state)
    play.check_listing()
    state_events.kill_consumer(play)
    play.check_listing()
    if play.earlier and play.random.random() < 0.6:
        play.swap_release()
    state_events.change_state(play)


def sleeper(play: "Play") -> None:
    """The log is trimmed past a stopped consumer: first without news for it, and often again with its own change."""
    if play.random.random() < 0.7:
        upgrade(play)
    store_head(play)
    store_head(play)
    stop(play)
    steps: list[Callable[[], None]] = [lambda: play.write(3, matching=False)] * 2
    steps += [lambda: state_events.trim_or_erase(play)]
    if play.random.random() < 0.6:
        steps += [lambda: play.write(1, matching=True), lambda: play.write(2, matching=False),
                  lambda: state_events.trim_everything(play)]
    for step in steps:
        step()
        play.check_listing()


def undone_failover(play: "Play") -> None:
    """The consumer follows the forced node. The old history, which then returns, has no record of that."""
    reader, world = play.reader, play.world
    store_head(play)
    events.force_replica(play, play.random.random() < 0.5, play.random.random() < 0.6)
    events.writes(play)
    play.note("the old site returns")
    world.start_old_site()
    events.follow_to_the_end(play)
    stop(play)
    play.note("the forced node is stopped")
    world.kill_node(world.nodes[0])
    # A pause of the consumer would not keep the gateway from reading the row before `node reinstate` has marked it.
    starts_early = play.random.random() < 0.4 and not play.uses_follow_route
    if starts_early:
        play.note("the consumer starts at the retired site, and is paused")
        reader.spawn()
        time.sleep(1.5)
        reader.process.send_signal(signal.SIGSTOP)
    play.note("the old site is reinstated")
    world.reinstate()
    play.renew_writers()
    reader.named.on_reinstatement()
    events.writes(play)
    if starts_early:
        reader.launch()
