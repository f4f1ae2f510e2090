"""The rule for tools: what `consumer list`, `rollout` and `doctor` say about a named consumer must be true."""
import json
from typing import TYPE_CHECKING, Any, NamedTuple

from model import Change
from named import Doubt
from oracle import Fault, brief

if TYPE_CHECKING:
    from play import Play

TRIMMED, INCOMPLETE = "consumer_trimmed", "consumer_incomplete"


class Said(NamedTuple):
    row: dict[str, Any]  # of `consumer list`; empty if the name is not listed
    change_id: int  # what `rollout` was asked for
    is_rolled_out: bool
    findings: set[str]  # the kinds of those that name the consumer


def ask_tools(play: "Play", change_id: int) -> Said:
    world, name = play.world, play.reader.listed_name
    rows = json.loads(world.command("consumer", "list", "-o", "json"))["consumers"]
    findings = {finding.get("kind") for finding in world.findings() if name in json.dumps(finding)}
    return Said(next((row for row in rows if row["name"] == name), {}), change_id,
                world.is_rolled_out(name, change_id), findings)


def check_claims(said: Said, lacking: Change | None) -> None:
    if lacking and said.row.get("position", 0) >= lacking.id and not said.row.get("incomplete"):
        raise Fault("listed position is too far", "%s was not received: %r" % (brief(lacking), said))
    if lacking and said.is_rolled_out and said.change_id >= lacking.id:
        raise Fault("rollout succeeds falsely", "%s was not received: %r" % (brief(lacking), said))


def check_incomplete(play: "Play", said: Said) -> None:
    """A fork brings back an earlier row, which says nothing about this copy."""
    if play.reader.named.reset_log is not play.world.log:
        return
    if said.is_rolled_out:
        raise Fault("rollout succeeds falsely", "the copy is incomplete: %r" % (said,))
    if play.reader.named.has_kept_row and not (said.row.get("incomplete") and INCOMPLETE in said.findings):
        raise Fault("incomplete copy is not listed", repr(said))


def check_sleeper(play: "Play", said: Said, stored: int, lacking: Change | None) -> None:
    """For a stopped consumer. What it has received after its stored position is news to the cluster."""
    log, named = play.world.log, play.reader.named
    if lacking and lacking.id < log.first_id and TRIMMED not in said.findings:
        raise Fault("doctor does not name the sleeper", "%s was trimmed: %r" % (brief(lacking), said))
    if not play.has_plain_tags() or not named.has_stored_filter(stored) or named.doubt is not Doubt.NONE:
        return
    news = log.first_match(play.matches, stored)
    if (not news or news.id >= log.first_id) and TRIMMED in said.findings:
        raise Fault("doctor names a sleeper without a loss", "it has stored %d: %r" % (stored, said))
    if (not news or news.id > said.change_id) and not said.is_rolled_out:
        raise Fault("sleeper without news blocks rollout", "it has stored %d: %r" % (stored, said))


def check(play: "Play") -> None:
    """The consumer may be running. What it had printed when the tools returned is the most that they can know of."""
    world, reader, oracle = play.world, play.reader, play.oracle
    reader.read_printed()
    world.wait_applied()
    resets, stored, was_stopped = oracle.reset_count, reader.stored(), not reader.process
    world.wait_reports_applied()
    lacking = oracle.first_lacking()
    said = ask_tools(play, lacking.id if lacking and play.random.random() < 0.7 else world.log.head)
    reader.read_printed()
    if oracle.reset_count != resets:
        return
    if oracle.rows is not None and said.row and not said.row.get("incomplete") and reader.stored() is not None:
        return  # the last row need not have a cursor; the next output or start decides whether the copy was complete
    if oracle.is_incomplete():
        check_incomplete(play, said)
        return
    check_claims(said, oracle.first_lacking())
    if was_stopped and stored is not None and stored == reader.stored():
        check_sleeper(play, said, stored, oracle.first_lacking())


def check_gateway_copy(play: "Play") -> None:
    """Its row only informs the tools. After a fork, the row can be that of an earlier copy."""
    reader, oracle = play.reader, play.oracle
    reader.read_printed()
    play.world.wait_reports_applied()
    resets, lacking = oracle.reset_count, oracle.first_lacking()
    said = ask_tools(play, lacking.id if lacking else play.world.log.head)
    reader.read_printed()
    if oracle.reset_count != resets:
        return
    if not oracle.is_incomplete():
        check_claims(said, oracle.first_lacking())
    elif not play.world.log.parent and (said.is_rolled_out or INCOMPLETE not in said.findings):
        raise Fault("incomplete copy is not listed", repr(said))


def check_end(play: "Play") -> None:
    """For a consumer that has stored the head."""
    play.world.wait_reports_applied()
    said = ask_tools(play, play.world.log.head)
    if not said.is_rolled_out or said.row.get("incomplete") or said.findings & {TRIMMED, INCOMPLETE}:
        raise Fault("complete copy counts as behind", repr(said))
