// The engine of the Node library for engines_test.py: one call per line of JSON, and one line with its result.
import { createInterface } from "node:readline";
import { ENCODINGS } from "../../build/node/encodings.js";
import { Engine, Request } from "../../build/node/engine.js";
import { StaleHold } from "../../build/node/stale.js";

let engine, hold, ends;

const calls = {
  open(count, timeoutMs) {
    engine = new Engine(Array.from({ length: count }, (_, slot) => `tcp://node:${slot + 1}`), timeoutMs ?? undefined, 1500, () => {});
    [hold, ends] = [new StaleHold(), []];
    engine.hasKeys = true;
    return ENCODINGS;
  },
  set_up(slot, up) {
    engine.nodes[slot].up = up;
  },
  start(verb, nowMs) {
    const request = new Request(verb, verb === "put" ? { txid: Buffer.alloc(16), born: 0n } : {});
    request.isForFollower = verb === "list";
    request.isPage = verb === "watch_keys" || request.isForFollower;
    request.isCall = !request.isPage;
    request.done = (_, reply) => ends.push(reply ? (reply.changes?.length ?? 0) : request.error.code);
    engine.start(request, nowMs);
  },
  receive: (slot, body, nowMs) => engine.receive(slot, Buffer.from(body, "hex"), nowMs),
  step: (nowMs) => [engine.step(nowMs).map(([slot, body]) => [slot, body.toString("hex")]), ends.splice(0), Math.min(engine.nextMs(), 2 ** 50)],
  is_abandoned: (slot) => engine.nodes[slot].link.isAbandoned,
  holds: (...given) => hold.holds(...given),
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...given] = JSON.parse(line);
  console.log(JSON.stringify(calls[name](...given) ?? null));
}
