// The Node worker of kit/workers.py: LIBRARY NAME ENDPOINT... Its handler blocks the event loop.
import { writeSync } from "node:fs";

const [library, consumer, ...endpoints] = process.argv.slice(2);
const { Client } = await import(library);
const client = new Client(endpoints), stop = new AbortController();
process.on("SIGTERM", () => stop.abort());
const follower = client.follow({ consumer, signal: stop.signal });
for await (const change of follower) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(change.text()));
  writeSync(1, `${change.id}\n`);
  follower.ack();
}
await client.close();
