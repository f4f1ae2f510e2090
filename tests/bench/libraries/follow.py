"""Catches up with the Python library, as ../rivals/consuming.py describes."""
import sys
import time

import changeagent

endpoint, tag, count = sys.argv[1:]
begun, cpu = time.monotonic(), time.process_time()
with changeagent.Client(endpoint) as client:
    for _ in zip(range(int(count)), client.follow([tag] if tag else [])):
        pass
    print(time.monotonic() - begun, time.process_time() - cpu)
