// Uses npm's client for Consul as an application does. The argument is the server's port on loopback.
import assert from "node:assert/strict";
import { once } from "node:events";
import Consul from "consul";

const consul = new Consul({ host: "127.0.0.1", port: Number(process.argv[2]) });
const { kv, session } = consul;

// An error of this client refers to its socket, which Node would print in full.
process.on("uncaughtException", (error) => {
  console.error(error.stack);
  process.exit(1);
});

async function useKeys() {
  const name = "node/a b?#%+ü";
  const bytes = Buffer.from([0, 255, 10]);
  assert.equal(await kv.get(name), undefined);
  assert.equal(await kv.set(name, "één", { flags: 7, cas: 0 }), true);
  assert.ok(!(await kv.set(name, "two", { cas: 0 })));
  const entry = await kv.get(name);
  assert.deepEqual([entry.Key, entry.Value, entry.Flags], [name, "één", 7]);

  await kv.set("node/dir/bytes", bytes);
  assert.deepEqual(await kv.get({ key: "node/dir/bytes", raw: true, stale: true }), bytes);
  assert.deepEqual(await kv.keys({ key: "node/", separator: "/" }), [name, "node/dir/"]);
  assert.equal((await kv.get({ key: "node", recurse: true, consistent: true })).length, 2);

  assert.ok(!(await kv.del({ key: name, cas: entry.ModifyIndex + 1 })));
  assert.equal(await kv.del({ key: name, cas: entry.ModifyIndex }), true);
  await kv.del({ key: "node/", recurse: true });
  await assert.rejects(kv.keys("node/"), { statusCode: 404 });
}

/** The client discards a reply whose index has not moved, so each event shows that the index is right too. */
async function watchKeys(options, valuesOf) {
  const watch = consul.watch({ method: kv.get, options });
  const after = async (action) => valuesOf((await Promise.all([once(watch, "change"), action()]))[0][0]);
  assert.equal(await after(() => {}), undefined);
  assert.equal(await after(() => kv.set("watched/key", "one")), "one");
  assert.equal(await after(() => kv.set("watched/key", "two")), "two");
  assert.equal(await after(() => kv.del("watched/key")), undefined);
  watch.end();
}

async function useSessions() {
  const { ID: first } = await session.create({ name: "first", ttl: "60s", lockdelay: "0s", behavior: "delete" });
  const { ID: second } = await session.create();
  assert.equal(await kv.set("leader", "first", { acquire: first }), true);
  assert.ok(!(await kv.set("leader", "second", { acquire: second })));
  assert.equal((await session.renew(first))[0].TTL, "60s");
  assert.equal((await session.get(first)).Name, "first");
  assert.equal((await session.node((await consul.agent.self()).Config.NodeName)).length, 2);

  await session.destroy(first);
  assert.equal(await kv.get("leader"), undefined);
  await assert.rejects(session.renew(first), { statusCode: 404 });
  assert.equal(await kv.set("leader", "second", { acquire: second }), true);
  await session.destroy(second);
}

async function useTransactions() {
  const set = { KV: { Verb: "set", Key: "txn/a", Value: btoa("one") } };
  const failing = { KV: { Verb: "check-index", Key: "txn/b", Index: 1 } };
  await assert.rejects(consul.transaction.create([set, failing]), { statusCode: 409 });
  assert.equal(await kv.get("txn/a"), undefined);
  const { Results } = await consul.transaction.create([set]);
  assert.equal(Results[0].KV.ModifyIndex, (await kv.get("txn/a")).ModifyIndex);
}

assert.match(await consul.status.leader(), /:\d+$/);
await useKeys();
await watchKeys({ key: "watched/key" }, (entry) => entry?.Value);
await watchKeys({ key: "watched/", recurse: true }, (entries) => entries?.[0].Value);
await useSessions();
await useTransactions();
consul.destroy();
console.log("passed");
