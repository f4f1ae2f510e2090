"""The Node library follows from a checkpoint on an HTTP server that misbehaves, after the log was trimmed."""
import functools
import threading
from http.server import HTTPServer, SimpleHTTPRequestHandler

from kit.backups import cursor_of
from kit.changes import write
from kit.checkpoints import Maker, fill_lamps, wait_listed
from kit.files import directory_in
from kit.harness import tool
from kit.node_library import plain_node, run_functions
from kit.retention import cut_log, wait_first_id


class QuietHandler(SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


def test_node_follower_loads_a_checkpoint_from_a_bad_store(sandbox):
    node, store, port = plain_node(sandbox), directory_in(sandbox, "store"), tool.free_ports(1)[0]
    fill_lamps(node, 300)
    cursor = cursor_of(node, 10)
    write(node, {"key": "bytes", "data": bytes(range(256)), "type": 2 ** 62, "headers": {"nul": "\0"}},
          {"key": "empty"})
    # The checkpointer lists a file only if it can read it.
    with HTTPServer(("127.0.0.1", port), functools.partial(QuietHandler, directory=store)) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        Maker(sandbox, [node], "maker", store, url="http://127.0.0.1:%d" % port).must("checkpoint_listed")
        server.shutdown()
    checkpoint = wait_listed(node)
    write(node, {"key": "end"})
    cut_log(node, 10)
    wait_first_id([node], lambda first_id: first_id > 100, "a trim")
    run_functions(sandbox, "clients/node_checkpoints.mjs", "survivesABadStore", "explainsWhatIsWrong",
                  api=node.places()["api"], directory=sandbox.dir, store=store, port=port, cursor=cursor,
                  id=checkpoint["id"], rows=checkpoint["rows"])
