// The engine of the Node library for engines_test.py: one call per line of JSON, and one line with its result.
import { existsSync, fstatSync } from "node:fs";
import { open } from "node:fs/promises";
import { createInterface } from "node:readline";

const library = new URL(process.env.CHANGEAGENT_NODE ?? "../../build/node/index.js", import.meta.url);
const modules = ["attempt", "encodings", "engine", "follow", "manual_ack", "mirror_file", "page_queue", "place", "seat", "snapshot",
  "stale", "watcher"];
const { Attempt, ENCODINGS, Engine, FollowerCore, ManualAck, MirrorFile, PageQueue, Place, Request, Seat, Snapshot, StaleHold, Watcher } =
  Object.assign({}, ...(await Promise.all(modules.map((name) => import(new URL(`${name}.js`, library))))));

let engine, hold, ends, acks, queue, place, seat, follower, messages, read;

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
  path_round_trip(hellosMs) {
    const { link } = engine.nodes[0];
    link.reset();
    for (const tookMs of hellosMs) link.helloAnswered(tookMs);
    return link.pathRoundTripMs;
  },
  window_after(size, roundTripMs) {
    queue.roundTripMs = roundTripMs;
    for (let nowMs = 1, encoded = Buffer.alloc(size); nowMs <= 1000; nowMs++) {
      queue.noteArrival({ encoded }, -2 * roundTripMs, nowMs);
      queue.adjust({ encoded }, nowMs);
    }
    return queue.window;
  },
  window_after_call(size, pages) {
    const page = { encoded: Buffer.alloc(size) };
    for (let number = 1; number <= pages; number++) queue.noteArrival(page, 0, 1000 * number);
    for (let number = 1; number <= pages; number++) queue.adjust(page, 1000 * pages);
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
    calls.open_seat();
    seat.isActive = true;
    place = new Place(engine, "c", holdS, { found() {}, wake() {}, failed: (error) => ends.push(error.code) }, seat);
    place.follows = Buffer.from("filter");
  },
  open_seat() {
    seat = new Seat(engine, "c");
  },
  step_seat(nowMs) {
    seat.step(nowMs);
    return [seat.state, seat.mayDeliver, seat.foreignTs < 1n << 64n ? String(seat.foreignTs) : null];
  },
  start_over: () => seat.mustStartOver && (seat.startOver(), true),
  report_position(nowMs) {
    const request = seat.report({ name: "c" });
    seat.watch(request, nowMs);
    engine.start(request, nowMs);
  },
  step_place(nowMs) {
    place.step("history", nowMs);
    return place.state;
  },
  place(name, ...given) {
    if (name === "finish") place.flush("history", ...given);
    else place[{ advance: "ack", note_page: "notePage" }[name] ?? name](...given);
  },
  open_follower({ all_tags: allTags = [], no_tags: noTags = [], current_until: currentUntil, ...start }, nowMs) {
    const stream = { open() {}, receive: () => messages.shift(), close: () => (messages = []) };
    messages = [];
    follower = new FollowerCore(engine, stream,
      { tags: [], allTags, noTags, currentUntil, key: "", prefix: "", since: 0, cursor: "", consumer: "", ...start }, nowMs);
    read = (now) => {
      const got = [];
      for (let change; !follower.error && (change = follower.next(now));) got.push(change.id);
      return follower.error ? [...got, follower.error.code] : got;
    };
  },
  open_watch(start) {
    const got = [], own = engine, ask = (request) => new Promise((resolve, reject) => {
      request.done = (_, reply) => reply ? resolve(reply) : reject(request.error);
      own.start(request, own.nowMs);
    });
    (async () => {
      for await (const event of new Watcher({ engine, followers: new Set() }, ask, { prefix: "", ...start }))
        got.push(event.change?.id ?? event.type);
    })().catch((error) => got.push(error.code));
    read = () => got.splice(0);
  },
  async save_twice(path, cursor) {
    const done = [], handle = await open(new URL(import.meta.url)), prototype = Object.getPrototypeOf(handle), { write } = prototype;
    await handle.close();
    prototype.write = function (...given) {
      done.push(given[3] ? "body" : "header");
      return write.apply(this, given);
    };
    prototype.sync = prototype.datasync = async function () {
      done.push(fstatSync(this.fd).isDirectory() ? "directory" : existsSync(path) ? "sync" : "sync-temporary");
    };
    const file = new MirrorFile(path, "", () => {});
    for (const entries of [[["k", { data: Buffer.from("1"), fields: "f" }]], []])
      file.save({ snapshot: new Snapshot(1, new Map(entries)), cursor, confirmed: 0 }, ["k"]);
    await file.close();
    return done.join(" ");
  },
  publish: (...frames) => messages.push(frames.map((frame) => Buffer.from(frame, "hex"))),
  learn: (...given) => engine.learn(...given),
  seen: () => engine.seen,
  cursor: () => follower.isComplete() ? follower.position.print(engine, false) : "",
  async read(nowMs) {
    for (let turns = 0; turns < 8; turns++) await new Promise(setImmediate); // a watch may yield before each event
    return read(nowMs);
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...given] = JSON.parse(line);
  console.log(JSON.stringify((await calls[name](...given)) ?? null));
}
