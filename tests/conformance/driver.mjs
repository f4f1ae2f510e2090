// driver.mjs: the driver of the Node library. `run` explains the commands.
import { createHash } from "node:crypto";
import { createInterface } from "node:readline";

const { Client, ChangeagentError } = await import(new URL(process.env.CHANGEAGENT_NODE ?? "../../build/node/index.js", import.meta.url));

const results = { Refused: "refused", UsageError: "usage", TimedOut: "timeout", OutcomeOpen: "open", NoLeader: "no leader",
  Truncated: "truncated", Conflict: "conflict" };
const hex = (bytes) => Buffer.from(bytes).toString("hex");

function show(change) {
  const { id, ts, hash, type, key = null, tags, ctype, headers, delete: gone, data, cursor } = change;
  return { id, ts: String(ts), hash: hash.toString("hex"), type, key, tags, ctype, headers, delete: gone, data: data.toString("hex"), cursor };
}

function toWrite(write) {
  return write && { txid: Buffer.from(write.txid, "hex"), born: BigInt(write.born) };
}

async function all(changes) {
  const rows = [];
  for await (const change of changes) rows.push(show(change));
  return { rows };
}

const done = ({ id, lastId, cursor }) => ({ id, last_id: lastId, cursor });
let client, follower, pending, sum;
const tokens = []; // of the rows of `take`, over all followers

/** The next change, or undefined when the time is up; then the next call gets it. */
async function next(ms) {
  pending ??= follower.next();
  let timer;
  const late = new Promise((resolve) => (timer = setTimeout(resolve, ms)));
  const found = await Promise.race([pending, late]).finally(() => clearTimeout(timer));
  if (found) pending = undefined;
  return found?.value;
}

const commands = {
  open({ endpoints, timeout_ms: timeout, keys: [serverKey, publicKey, secretKey] = [], credentials }) {
    client = new Client(endpoints, { timeout, log: console.error, ...(credentials && { credentials }), ...(serverKey && { serverKey, publicKey, secretKey }) });
  },
  close: () => client.close(),
  async put({ data, write, expect, deadline_ms: deadline, ...change }) {
    return done(await client.put(Buffer.from(data, "hex"), { ...change, ...(expect && { expect }), ...(deadline && { deadline }), ...(write && { write: toWrite(write) }) }));
  },
  async put_at_once({ count, under_way: underWay, tags, size = 0 }) {
    const data = Buffer.alloc(size, "x");
    let next = 0;
    const one = async () => {
      while (next++ < count) await client.put(data, { tags });
    };
    await Promise.all(Array.from({ length: underWay }, one));
  },
  async new_write() {
    const { txid, born } = await client.newWrite();
    return { write: { txid: hex(txid), born: String(born) } };
  },
  outcome: async ({ write, abort }) => done(await client.outcome(toWrite(write), { abort })),
  async get({ id, key }) {
    const change = await client.get(id ?? { key });
    return change ? { rows: [show(change)] } : { result: "not found" };
  },
  list: (query) => all(client.list(query)),
  scan: ({ prefix }) => all(client.scan(prefix)),
  count: async ({ tags }) => ({ is: (await client.count({ tags })).count }),
  follow({ all_tags: allTags, no_tags: noTags, hold_s: holdS, manual_ack: manualAck, ...query }) {
    pending = undefined;
    sum = createHash("sha256");
    follower = client.follow({ ...query, ...(manualAck && { manualAck }), ...(allTags && { allTags }), ...(noTags && { noTags }),
      ...(holdS && { hold: holdS * 1000 }) });
  },
  async watch({ prefix }) {
    const rows = [];
    for await (const event of client.watch(prefix)) {
      if (event.type === "synced") break;
      if (event.type !== "reset") rows.push(show(event.change));
    }
    return { rows };
  },
  ack: ({ through }) => (through ? follower.ack(tokens[through - 1]) : follower.ack()),
  unfollow: () => follower.close(),
  async skip({ count }) {
    for (let i = 0; i < count; i++) await follower.next();
  },
  /** As take, but prints how many microseconds after its log time each change came. */
  async delays({ count }) {
    const us = [];
    while (us.length < count) {
      const { ts } = (await follower.next()).value;
      us.push(Math.round((performance.timeOrigin + performance.now()) * 1000 - Number(ts / 1000n)));
    }
    return { us };
  },
  /** As take, but prints how many there were, and a digest of all since `follow`. */
  async digest({ count, ms }) {
    const end = performance.now() + ms, id = Buffer.alloc(8);
    let found = 0, error = {};
    try {
      for (let left = ms; found < count && left > 0; left = end - performance.now()) {
        const change = await next(left);
        if (!change) continue;
        id.writeBigUInt64LE(BigInt(change.id));
        sum.update(id).update(change.hash).update(change.data);
        found++;
      }
    } catch (failed) {
      error = explain(failed);
    }
    return { found, digest: sum.copy().digest("hex"), ...error };
  },
  async take({ count, ms }) {
    const rows = [], end = performance.now() + ms;
    let error = {};
    try {
      for (let left = ms; (!count || rows.length < count) && left > 0; left = end - performance.now()) {
        const change = await next(left);
        if (change) rows.push(change.type === "reset" ? { reset: true } : show(change.change ?? change));
        if (change) tokens.push(change.token);
      }
    } catch (failed) {
      error = explain(failed);
    }
    return { rows, cursor: follower.cursor, ...error };
  },
};

function explain(error) {
  if (!(error instanceof ChangeagentError)) throw error;
  return { result: results[error.name], name: error.code, detail: error.detail, first_id: error.firstId, fork_id: error.forkId,
    current: error.current };
}

for await (const line of createInterface({ input: process.stdin })) {
  const { call, ...fields } = JSON.parse(line);
  let result;
  try {
    result = await commands[call](fields);
  } catch (error) {
    result = explain(error);
  }
  console.log(JSON.stringify({ result: "ok", ...result }));
}
