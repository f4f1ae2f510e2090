"""Mirrors in the Node library: reads, the file, trims, restores and reports."""
import os
from concurrent.futures import ThreadPoolExecutor

from harness import tool, wait_for
from joining import make_node
from node_keys import current_api
from node_programs import run_functions
from restoring import launch, wait_history


def run(sandbox, *names, **settings):
    run_functions(sandbox, "node_mirrors.mjs", *names, directory=sandbox.dir, **settings)


def test_node_mirror_reads_saves_and_survives_trims(sandbox):
    api = current_api(sandbox)
    run(sandbox, "readsLikeAMap", "publishesOnlyWholeStates", "appendsToItsFile", "ignoresUnusableFiles",
        "sharesAFile", "saysWhyItHasNoState", api=api, unused="tcp://127.0.0.1:%d" % tool.free_ports(1)[0])
    run(sandbox, "catchesUpAfterTrims", api=api)


def test_node_mirror_keeps_the_file_of_another_cluster(sandbox):
    run(sandbox, "savesAFile", api=current_api(sandbox))
    run(sandbox, "keepsTheFileOfAnotherCluster", api=current_api(sandbox))


def test_node_mirror_follows_a_restore(sandbox):
    api = current_api(sandbox)
    node, other = sandbox.clusters[0].nodes[0], make_node(sandbox.clusters[0], "r1")
    with ThreadPoolExecutor() as pool:
        program = pool.submit(run, sandbox, "followsARestore", api=api, restored=other.places()["api"])
        wait_for("the backup", 60, lambda: program.done() or os.path.exists(sandbox.dir + "/backed-up"), every=0.05)
        if not program.done():
            node.kill()
            launch(sandbox, other, "--restore", sandbox.dir + "/backup")
            wait_history(other)
            open(sandbox.dir + "/done", "w", encoding="utf-8").close()
        program.result()
