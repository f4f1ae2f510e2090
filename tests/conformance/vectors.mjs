// vectors.mjs: replays vectors.json with the Node library. It needs no node.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

const library = new URL(process.env.CHANGEAGENT_NODE ?? "../../build/node/index.js", import.meta.url);
const { encodeBody, parseCursor, printCursor } = await import(new URL("codec.js", library));
const { Rules } = await import(new URL("rules.js", library));
const { decodeMap, decodeRows, decodeValue, encode } = await import(new URL("msgpack.js", library));
const { inBatches } = await import(new URL("batches.js", library));
const { filterOf, hasGrown } = await import(new URL("followed.js", library));
const vectors = JSON.parse(readFileSync(new URL("vectors.json", import.meta.url), "utf8"));

for (const { changes, expect, deadline, body } of vectors.bodies) {
  const given = changes.map((change) => ({ ...change, data: Buffer.from(change.data ?? "", "hex") }));
  assert.equal(encodeBody(given, expect, deadline).toString("hex"), body);
}
for (const { text, id } of vectors.cursors) {
  const cursor = parseCursor(text);
  assert.equal(cursor?.id, id, text);
  if (cursor) assert.equal(printCursor(cursor), text);
}
for (const { tags = [], all_tags: allTags = [], no_tags: noTags = [], key = "", prefix = "", record } of vectors.follows)
  assert.equal(filterOf({ tags, allTags, noTags, key, prefix }, "").record.toString("hex"), record);
for (const { about, earlier, record, has_grown: expected } of vectors.grown)
  assert.equal(hasGrown(Buffer.from(earlier, "hex"), Buffer.from(record, "hex")), expected, about);
const calls = { page_end: "pageEnd", silent: "isSilent" };
vectors.transcripts.forEach(({ topics, position, steps }, number) => {
  const rules = new Rules(topics, position, 1000);
  steps.forEach(([name, args, result, state, at], step) => {
    const found = rules[calls[name] ?? name](...args) ?? null;
    assert.deepEqual([found, rules.state, rules.position], [result, state, at], `transcript ${number + 1}, step ${step + 1}`);
  });
});

// The codec: what it writes it reads, and what is no message it refuses without an exception.
const values = { a: [0, 127, 128, 255, 256, 65536, 2 ** 32, 2 ** 53 - 1, 2n ** 63n], b: "ä".repeat(300), c: Buffer.alloc(70000), d: [true, false],
  ["__proto__"]: "text", e: Object.fromEntries(Array.from({ length: 20 }, (_, i) => [`k${i}`, i])) };
assert.deepEqual(decodeMap(encode(values)), values);
const similarKeys = { aba: 1, aca: 2, "aäa": 3, "aÃ¤a": 4, "": 5 };
for (let turn = 0; turn < 2; turn++) assert.deepEqual(decodeMap(encode(similarKeys)), similarKeys);
const bytes = encode({ a: ["text", { b: 1 }], c: Buffer.from("data") });
for (let size = 0; size < bytes.length; size++) assert.equal(decodeMap(bytes.subarray(0, size)), undefined);
for (const hex of ["c0", "01", "8101", "810101", "81a161c1", "dfffffffff", "ddffffffff", "c6ffffffff", "80".repeat(2), "91".repeat(5000)])
  assert.equal(decodeMap(Buffer.from(hex, "hex")), undefined, hex);

// Damaged rows of a pushed page are either rejected, or read as the general decoder reads them.
const row = { id: 300, ts: 2n ** 60n, hash: Buffer.alloc(32, 1), type: 1, tags: ["a"], key: "k", data: Buffer.from("data"), ctype: "c",
  headers: { h: "x" }, writer: Buffer.alloc(16, 2), size: 4, delete: true, newer: [{}] };
const rows = encode({ rows: [row, { id: 301 }, row] }).subarray("\x81\xa4rows".length);
for (let turn = 0, seed = 1; turn < 100000; turn++) {
  const damaged = Buffer.from(rows), draw = () => (seed = (seed * 48271) % 2147483647);
  for (let left = turn % 4; left > 0; left--) damaged[draw() % damaged.length] = draw() % 256;
  const reader = decodeRows(damaged), expected = decodeValue(damaged);
  for (let at = 0, found; at < reader?.count && (found = reader.next()); at++)
    for (const name in expected && found) assert.deepEqual(found[name], expected[at][name]);
  if (turn % 4 === 0) assert.equal(decodeRows(damaged).next().id, 300);
}

// A tenant without tags takes those of its certificate, unless it may read all changes, or its keys.
const tenant = { read: ["shop/*"], read_keys: ["keys/"] };
for (const [permissions, terms, tags] of [[tenant, {}, ["shop/*"]], [tenant, { tags: ["shop/a"] }, ["shop/a"]], [tenant, { key: "keys/a" }, []],
  [tenant, { prefix: "keys/" }, []], [tenant, { prefix: "keys" }, ["shop/*"]], [{ read: ["*"] }, {}, []]]) {
  const certificate = Buffer.concat([Buffer.alloc(64), encode(permissions)]).toString("base64url");
  assert.deepEqual(filterOf({ tags: [], allTags: [], noTags: [], key: "", prefix: "", ...terms }, certificate).tags, tags);
}

// Batches keep order and limits, and go only to nodes that know them.
const small = encode({ verb: "head" }), large = encode({ verb: "put", body: Buffer.alloc(100 << 10) });
const sends = [...Array(257).fill([0, small]), [1, small], [1, small], ...Array(3).fill([0, large]), [0, small]];
const batches = inBatches(sends, [{ state: "answers" }, { state: "unknown" }])
  .map(([slot, body]) => (decodeMap(body).requests ?? [body]).map((one) => [slot, one]));
assert.deepEqual(batches.map((batch) => batch.length), [256, 1, 1, 1, 2, 2]);
assert.deepEqual(batches.flat(), sends);
