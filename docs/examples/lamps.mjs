// Keeps a copy of the keys with the tag "lamps" in lamps.json, and applies each change exactly once.
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { Client } from "changeagent";

const saved = existsSync("lamps.json") ? JSON.parse(readFileSync("lamps.json", "utf8")) : { lamps: {} };
const lamps = new Map(Object.entries(saved.lamps));
let cursor = saved.cursor;
const client = new Client("tcp://10.0.0.1:7600"), abort = new AbortController();
process.on("SIGTERM", () => abort.abort());

function save(position) {
  if (!position || position === cursor) return;       // it is empty until all lamps have arrived
  cursor = position;
  writeFileSync("lamps.new", JSON.stringify({ cursor, lamps: Object.fromEntries(lamps) }), { flush: true });
  renameSync("lamps.new", "lamps.json");              // replaces the data and the cursor atomically
}

const follower = client.follow({ tags: ["lamps"], cursor, checkpoint: true, signal: abort.signal });
const timer = setInterval(() => save(follower.cursor), 1000);         // one write a second, even during a burst
for await (const { type, change } of follower) {      // no await in this loop, so save() never sees half a change
  if (type === "reset") lamps.clear();                // at the first start, and after a trim or a restore
  else if (change.delete) lamps.delete(change.key);   // also if the key has lost the tag
  else if (change.key) lamps.set(change.key, change.text());
}
clearInterval(timer);
save(follower.cursor);
await client.close();
