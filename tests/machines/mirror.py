"""mirror.py PREFIX NAME: a service with a Python mirror. It uses the files that host.py describes."""
import os
import pathlib
import signal
import sys

import changeagent


def load(_):
    version = mirror[sys.argv[1] + "version"]
    if os.path.exists("check-fails"):
        pathlib.Path("check-failed").write_bytes(version)
        raise ValueError("the check has failed")
    pathlib.Path("served").write_bytes(version)
    pathlib.Path("check-failed").unlink(missing_ok=True)


mirror = changeagent.Client(*os.environ["CHANGEAGENT_ENDPOINTS"].split(",")).mirror(sys.argv[1], consumer=sys.argv[2])
mirror.on_change(load, initial=True)
signal.pause()
