"""reads.py ENDPOINT get|scan KEY COUNT: repeats a read, and prints the seconds and the CPU seconds of that."""
import sys
import time

import changeagent

endpoint, kind, key, count = sys.argv[1:]
with changeagent.Client(endpoint) as client:
    client.head()
    begun, cpu = time.monotonic(), time.process_time()
    for _ in range(int(count)):
        assert sum(len(change.data) for change in (client.scan(key) if kind == "scan" else [client.get(key=key)]))
    print(time.monotonic() - begun, time.process_time() - cpu)
