// Cursors in conditions of the Node library. condition_cursors.py has restored the cluster after it read them.
import assert from "node:assert/strict";
import { library, main, settings } from "../kit/node_library.mjs";

const { Client, Conflict, UsageError } = library;

async function detectsARestore() {
  const client = new Client(settings.api), key = "limits/rate";
  await assert.rejects(client.put("lost", { key, expect: { key, cursor: settings.key } }), Conflict);
  await assert.rejects(client.put("lost", { key, expect: { prefix: "limits/", cursor: settings.prefix } }), Conflict);
  for (const wrong of [{ cursor: "" }, { cursor: settings.key, id: 2 }])
    await assert.rejects(async () => client.put("", { expect: { key, ...wrong } }), UsageError);
  await client.put("", { expect: Array(1024).fill({ key, cursor: (await client.get({ key })).cursor }) });
  await client.close();
}

await main({ detectsARestore });
