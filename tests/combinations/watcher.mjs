// The watcher for the Node library: watcher.mjs LIBRARY OPTIONS. README.md describes its output.
import { writeSync } from "node:fs";

const { Client } = await import(process.argv[2]);
const options = JSON.parse(process.argv[3]);
const client = new Client(options.endpoints, { credentials: options.credentials ?? undefined });

function asLine(event) {
  if (event.type === "reset") return { reset: true };
  if (event.type === "synced") return { synced: event.id, cursor: event.cursor };
  const { id, key, tags } = event.change;
  return { id, key, tags, data: event.change.text(), delete: event.change.delete };
}

for await (const event of client.watch(options.watch.prefix, { cursor: options.watch.cursor ?? undefined })) {
  const bytes = Buffer.from(JSON.stringify(asLine(event)) + "\n");
  for (let sent = 0; sent < bytes.length;) sent += writeSync(1, bytes, sent);
}
