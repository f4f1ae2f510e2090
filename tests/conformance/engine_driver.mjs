// The engine of the Node library for engines_test.py: one call per line of JSON, and one line with its result.
import { createInterface } from "node:readline";

const library = new URL(process.env.CHANGEAGENT_NODE ?? "../../build/node/index.js", import.meta.url);
const modules = ["attempt", "encodings", "engine", "manual_ack", "page_queue", "place", "snapshot", "stale"];
const { Attempt, ENCODINGS, Engine, ManualAck, PageQueue, Place, Request, Snapshot, StaleHold } =
  Object.assign({}, ...(await Promise.all(modules.map((name) => import(new URL(`${name}.js`, library))))));

let engine, hold, ends, acks, queue, place;

const calls = {
  open(count, timeoutMs) {
    engine = new Engine(Array.from({ length: count }, (_, slot) => `tcp://node:${slot + 1}`), timeoutMs ?? undefined, 1500, () => {});
    [hold, ends, acks, queue] = [new StaleHold(), [], new ManualAck(), new PageQueue()];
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
  attempt(steps) {
    const attempt = new Attempt(true, 0, 10000);
    for (const [name, ...given] of steps) {
      const [send, error, retryable, outcome] = given;
      if (name === "refused") attempt.refused(send, { error, retryable, outcome, retryAfterMs: 0 }, 0, 0);
      else attempt[name === "set_end" ? "setEnd" : name](...given);
    }
    return attempt.state === "failed" ? `${attempt.error} ${attempt.outcome}` : attempt.state;
  },
  deliver: (id, isState) => Object.values(id ? acks.onChange(id, isState) : acks.onReset()),
  position_after([resets, id], head) {
    acks.take([{ resets, id }]);
    return acks.limit(head);
  },
  begin_pages: (position) => queue.begin(position),
  add_page: (page) => queue.add(page) === "added",
  take_page: (position) => queue.take(position)?.scanned_to,
  window_after(size, roundTripMs) {
    queue.roundTripMs = roundTripMs;
    for (let nowMs = 1, encoded = Buffer.alloc(size); nowMs <= 1000; nowMs++) queue.adjust({ encoded }, nowMs);
    return queue.window;
  },
  async snapshots(updates, keys) {
    const states = [[new Snapshot(0, new Map())]];
    for (const [id, isReset, rows] of updates) {
      const entries = new Map(rows.map(([key, value]) => [key, value && { data: Buffer.from(value), fields: "" }]));
      states.push(await states.at(-1)[0][isReset ? "replaced" : "updated"](id, entries));
      states[id >> 1][0].get(keys[0]); // a read of an old snapshot changes its links
    }
    return states.slice(1).map(([state, changed]) => [state.id, state.size, [...state.keys()].sort(),
      keys.map((key) => state.get(key)?.toString()), changed.sort()]);
  },
  open_place(holdS) {
    place = new Place(engine, "c", holdS, { found() {}, wake() {}, failed: (error) => ends.push(error.code) });
    place.follows = Buffer.from("filter");
  },
  step_place(nowMs) {
    place.step("history", nowMs);
    return place.state;
  },
  place(name, ...given) {
    if (name === "finish") place.flush("history", ...given);
    else place[{ advance: "ack", note_page: "notePage" }[name] ?? name](...given);
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...given] = JSON.parse(line);
  console.log(JSON.stringify((await calls[name](...given)) ?? null));
}
