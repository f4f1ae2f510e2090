// The consumer for the Node library: consumer.mjs LIBRARY OPTIONS. README.md describes its output.
import { writeSync } from "node:fs";

const IDLE_MS = 250;
const { Client, ChangeagentError } = await import(process.argv[2]);
const options = JSON.parse(process.argv[3]);
const client = new Client(options.endpoints, { credentials: options.credentials ?? undefined, log: console.error });
const abort = new AbortController();
process.on("SIGTERM", () => abort.abort());
const follower = client.follow({ ...options.follow, signal: abort.signal });
let printed = "";

function show(line) {
  const bytes = Buffer.from(JSON.stringify(line) + "\n");
  for (let sent = 0; sent < bytes.length;) sent += writeSync(1, bytes, sent);
  printed = line.cursor ?? "";
}

// The first waits are short, so that the cursor is also examined while the follower starts.
let timer, waitMs = 0;
function showCursor() {
  if (!abort.signal.aborted && follower.cursor && follower.cursor !== printed) show({ cursor: follower.cursor });
  timer = setTimeout(showCursor, printed ? IDLE_MS : ++waitMs);
}

showCursor();
try {
  for await (const event of follower) {
    const change = options.follow.checkpoint ? event.change : event;
    if (!change) {
      show({ reset: event.id });
      continue;
    }
    const { id, key, tags } = change, cursor = change.cursor || follower.cursor;
    show({ id, key, tags, cursor, data: change.text(), delete: change.delete });
  }
} catch (error) {
  if (!(error instanceof ChangeagentError)) throw error;
  console.error(error.code, error.message, `fork_id=${error.forkId}`);
  process.exitCode = 1;
} finally {
  clearTimeout(timer);
  await client.close();
}
