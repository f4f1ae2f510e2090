// Keeps a copy of the keys with the tag "lamps" in lamps.json, and applies each change exactly once.
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { Client } from "changeagent";

const saved = existsSync("lamps.json") ? JSON.parse(readFileSync("lamps.json", "utf8")) : { lamps: {} };
let lamps = new Map(Object.entries(saved.lamps)), cursor = saved.cursor;
const client = new Client("tcp://10.0.0.1:7600"), abort = new AbortController();
process.on("SIGTERM", () => abort.abort());

function save(position) {
  if (!position || position === cursor) return;
  cursor = position;
  writeFileSync("lamps.new", JSON.stringify({ cursor, lamps: Object.fromEntries(lamps) }), { flush: true });
  renameSync("lamps.new", "lamps.json");              // replaces the data and the cursor atomically
}

async function follow() {
  const follower = client.follow({ tags: ["lamps"], cursor, signal: abort.signal });
  const timer = setInterval(() => save(follower.cursor), 1000);       // one write a second, even during a burst
  try {
    for await (const change of follower) {            // no await in this loop, so save() never sees half a change
      if (change.delete) lamps.delete(change.key);
      else if (change.key) lamps.set(change.key, change.text());
    }
    save(follower.cursor);
  } finally {
    clearInterval(timer);
    await follower.close();
  }
}

async function reload() {
  const head = await client.head();                   // first: changes made during the scan are then applied again
  lamps = new Map();
  for await (const change of client.scan())
    if (change.tags.includes("lamps")) lamps.set(change.key, change.text());
  save(head.cursor);
}

while (!abort.signal.aborted) {
  try {
    await follow();
  } catch (error) {
    if (!["E_TRUNCATED", "E_HISTORY"].includes(error.code)) throw error;
    await reload();                                   // the log was trimmed past the cursor, or restored
  }
}
await client.close();
