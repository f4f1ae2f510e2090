"""Watches, filters by key, reads of the past, TTLs and prefix conditions in the Node library."""
from kit.harness import wait_leader
from kit.node_library import need_library, plain_node, run_functions
from kit.releases import PREVIOUS, older_programs, other_release, start_with

PROGRAM = "clients/node_keys.mjs"


def test_node_library_reads_and_writes_by_key(sandbox):
    run_functions(sandbox, PROGRAM, "watchesAndEnds", "filtersByKey", "readsThePast", "expiresAndChecksPrefixes",
                  api=plain_node(sandbox).places()["api"])


def test_node_watch_gets_the_difference_after_a_trim(sandbox):
    run_functions(sandbox, PROGRAM, "resumesAfterATrim", api=plain_node(sandbox).places()["api"])


@other_release
def test_node_library_names_the_upgrade_and_finds_a_newer_node(sandbox):
    need_library()
    old, new = sandbox.cluster(count=2, start=False).nodes
    start_with(older_programs(PREVIOUS), [old, new])
    wait_leader([old, new])
    endpoints = [node.places()["api"] for node in (old, new)]
    run_functions(sandbox, PROGRAM, "namesTheUpgrade", api=endpoints)
    new.stop()
    new.start()
    wait_leader([old, new])
    run_functions(sandbox, PROGRAM, "findsTheNewerNode", api=endpoints)
