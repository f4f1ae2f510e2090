/** Claims a consumer name for this process. The node decides who gets it. Pure: time is an argument.
 *
 * The claim is sent again when the node says so, and when its connection has ended. No change may be delivered until it
 * has succeeded, or while the process may be cut off. */
import { randomBytes, randomInt } from "node:crypto";
import { Request, type Engine } from "./engine.js";
import { NoLeader, OutcomeOpen, TimedOut, type ChangeagentError } from "./errors.js";
import { encode, type Fields } from "./msgpack.js";
import type { Node } from "./nodes.js";
import { REPAIRABLE } from "./replies.js";

const RETRY_MS = 200;
/** A process that replaces a killed one waits for less than LOG_MS, and on a busy machine for less than BRIEF_MS. If the
 * other one was lost with its machine or node, it waits for less than LOST_MS. */
const LOG_MS = 500, BRIEF_MS = 2000, LOST_MS = 15000;
/** A connection that is intact keeps its seat for longer than this. */
const AWAY_MS = 3000;
/** How long a position may be unconfirmed while nothing arrives. */
const SILENT_MS = 1000;
/** How often a standby checks that its node is there. */
const PROBE_MS = 2000;

export function reportRequest(report: Fields): Request {
  return Object.assign(new Request("put", { txid: randomBytes(16), born: 0n, consumer: true, body: encode(report) }), { isCall: false });
}

export function isPassing(error: unknown): boolean {
  return error instanceof TimedOut || error instanceof NoLeader || error instanceof OutcomeOpen;
}

export class Seat {
  /** While it is "asking", a claim is open or due. It is "deposed" if another process has been active, or the position
   * was moved; nothing is then claimed until startOver(). */
  state: "asking" | "active" | "standby" | "deposed" | "left" = "asking";
  /** A permanent failure of a claim. */
  error: ChangeagentError | undefined;
  /** As of the last step. */
  isActive = false;
  mayDeliver = false;
  /** A position that was stored at this log time or later says nothing about this process's copy. */
  foreignTs = 1n << 64n;
  /** Called when step() should be called again. */
  wake: () => void = () => {};
  readonly #process = randomInt(1, 2 ** 47);
  /** The process has been active, and knows of no other since. */
  #resumes = false;
  /** The node cannot exclude other processes, so this one is simply active. */
  #isUnseated = false;
  #owesRelease = false;
  #mayFlush = true;
  #wasDenied = false;
  #hasLogged = false;
  /** The connection of the last answer. */
  #slot = 0;
  #node: Node;
  #losses = 0;
  /** The slots that have sent `claim_again` since the last claim. */
  readonly #notices = new Set<number>();
  /** The open reports, and when each began. */
  readonly #reports = new Map<Request, number>();
  #request: Request | undefined;
  #probe: Request | undefined;
  #claimMs = 0;
  #steppedMs = 0;
  #standbyMs: number | undefined;
  #standbyTs = 0n;

  constructor(private readonly engine: Engine, readonly name: string, private readonly isCopy = false) {
    this.#node = engine.nodes[0]!;
    engine.seats.set(this.#process, this);
  }

  /** A node has sent `claim_again`. */
  onNotice(slot: number): void {
    this.#notices.add(slot);
    this.wake();
  }

  // ---- claims ----

  #claim(nowMs: number): void {
    const request = (this.#request = reportRequest({ name: this.name, process: this.#process, claim: true, resumes: this.#resumes,
      copy: this.isCopy }));
    this.#notices.clear();
    this.#owesRelease = true;
    request.done = () => {
      if (this.#request !== request) return;
      this.#request = undefined;
      this.#onAnswer(request);
      this.wake();
    };
    this.engine.start(request, nowMs);
  }

  #onAnswer({ slot, error }: Request): void {
    const { engine } = this, wasDenied = this.#wasDenied;
    [this.#slot, this.#node, this.#wasDenied] = [slot, engine.nodes[slot] ?? this.#node, false];
    this.#losses = this.#node.losses;
    if (error === undefined) {
      [this.state, this.#resumes, this.#isUnseated] = ["active", true, false];
    } else if (error.code === "E_LOCKED") {
      [this.state, this.#isUnseated] = [this.#resumes ? "deposed" : "standby", false];
    } else if (["E_UNSUPPORTED", "E_BAD_REQUEST"].includes(error.code) && slot >= 0) {
      // A node of 1.5.0 rejects the fields. It restarts before the cluster can have seats.
      if (error.code === "E_UNSUPPORTED" && !this.#isUnseated)
        engine.warn(`consumer ${this.name}: other processes with this name do not stand by:`, error.detail);
      [this.state, this.#resumes, this.#isUnseated] = ["active", true, true];
    } else {
      // The key in the credentials file may have changed since the claim was sent.
      this.#wasDenied = error.code === "E_DENIED" && engine.certificate !== "" && !wasDenied;
      if (!this.#wasDenied && !isPassing(error) && !REPAIRABLE.includes(error.code)) this.error = error;
      this.#claimMs = engine.nowMs + RETRY_MS;
    }
  }

  /** Whether the follower must drop what it has received, and call startOver(). It waits while a report is open,
   * because that could be stored after the next claim. */
  get mustStartOver(): boolean {
    return this.state === "deposed" && this.#reports.size === 0;
  }

  /** A deposed process claims as a new one. */
  startOver(): void {
    [this.state, this.#resumes, this.foreignTs] = ["asking", false, 0n];
  }

  // ---- reports ----

  /** Returns the request for a report of this process. Call watch() when its `done` is set. After leave(), a report
   * with a position also gives up the name. */
  report(body: Fields): Request {
    const release = this.state === "left" && body.history !== undefined;
    return reportRequest(this.#isUnseated ? body : { ...body, process: this.#process, ...(release && { release }) });
  }

  watch(report: Request, nowMs: number): void {
    const { done } = report, releases = this.state === "left";
    this.#reports.set(report, nowMs);
    report.done = (request, reply) => {
      this.#reports.delete(report);
      if (request.error?.code === "E_LOCKED" && this.state === "active") this.state = "asking";
      if (releases && reply) this.#owesRelease = false;
      done(request, reply);
      this.wake();
    };
  }

  // ---- whether changes may be delivered ----

  #sendProbe(nowMs: number): void {
    if (this.#probe) return;
    const probe = (this.#probe = Object.assign(new Request("head", {}), { isCall: false, preferred: this.#slot }));
    probe.done = ({ error }) => {
      this.#probe = undefined;
      if (isPassing(error) && (this.state === "active" || this.state === "standby")) this.state = "asking";
      this.wake();
    };
    this.engine.start(probe, nowMs);
  }

  #standBy(nowMs: number): void {
    if (this.#standbyMs === undefined) [this.#standbyMs, this.#standbyTs] = [nowMs, this.engine.born];
    if (!this.#hasLogged && nowMs >= this.#standbyMs + LOG_MS) {
      this.#hasLogged = true;
      const isOwn = this.engine.seats.values().some(({ name, isActive }) => isActive && name === this.name);
      this.engine.warn(`consumer ${this.name}:`, isOwn
        ? "standing by, because this client has another follower with this name; close() a follower that you have given up"
        : "standing by, because another process has this name, or had it a few seconds ago");
    }
    if (nowMs >= this.#node.link.heardMs + PROBE_MS) this.#sendProbe(nowMs);
  }

  #takeOver(waitedMs: number): void {
    const since = waitedMs > LOST_MS ? 0n : this.#standbyTs + 1n;
    if (waitedMs > BRIEF_MS && since < this.foreignTs) this.foreignTs = since;
    if (this.#hasLogged) this.engine.warn(`consumer ${this.name}:`, "has become active");
    [this.#standbyMs, this.#hasLogged] = [undefined, false];
  }

  /** On a slow link, the reply to a report waits behind pages. While those arrive, the node is not cut off. */
  #isUnheard(nowMs: number): boolean {
    for (const [{ slot }, beganMs] of this.#reports) {
      const { link } = this.engine.nodes[slot] ?? this.#node;
      if (nowMs >= Math.max(beganMs, link.heardMs) + SILENT_MS + link.slackMs) return true;
    }
    return false;
  }

  /** Sets `isActive` and `mayDeliver`. Returns true if it has started a request. */
  step(nowMs: number): boolean {
    const node = this.#node, wasActive = this.isActive, before = this.#request ?? this.#probe;
    const isOutdated = node.losses !== this.#losses || !node.up || this.#notices.has(this.#slot);
    if (isOutdated && (this.state === "active" || this.state === "standby")) this.state = "asking";
    if (this.state === "asking" && !this.#request && nowMs >= this.#claimMs && !this.error) this.#claim(nowMs);
    this.isActive = this.state === "active" || (this.state === "asking" && this.#isUnseated);
    if (this.state === "standby") {
      this.#standBy(nowMs);
    } else if (this.isActive && this.#standbyMs !== undefined) {
      this.#takeOver(nowMs - this.#standbyMs);
    }
    // After an absence, the end of the connection or `claim_again` arrives before the reply to a probe. A program that is
    // always absent must get changes too, so a reply is good until the next step.
    const isSeated = this.isActive && !this.#isUnseated;
    if (isSeated && wasActive && this.mayDeliver && nowMs >= this.#steppedMs + AWAY_MS) this.#sendProbe(nowMs);
    this.mayDeliver = this.isActive && !(isSeated && (this.#probe !== undefined || this.#isUnheard(nowMs)));
    this.#steppedMs = nowMs;
    return (this.#request ?? this.#probe) !== before;
  }

  // ---- the end ----

  /** Stops claiming. Returns false if the last position must not be stored. */
  leave(): boolean {
    const requests = [this.#request, this.#probe];
    this.#mayFlush &&= this.state !== "deposed";
    [this.state, this.#request, this.isActive, this.mayDeliver] = ["left", undefined, false, false];
    this.engine.seats.delete(this.#process);
    for (const request of requests) if (request) this.engine.cancel(request);
    return this.#mayFlush;
  }

  /** Call this after leave() until it returns true. It sends a release unless a position has carried one, or no node is
   * connected; the seat is then freed anyway. */
  release(nowMs: number): boolean {
    if (this.#reports.size > 0) return false;
    const isNeeded = this.#owesRelease && !this.#isUnseated && this.engine.nodes.some(({ up }) => up);
    this.#owesRelease = false;
    if (!isNeeded) return true;
    const request = reportRequest({ name: this.name, process: this.#process, release: true });
    this.watch(request, nowMs);
    this.engine.start(request, nowMs);
    return false;
  }

  cancel(): void {
    for (const report of [...this.#reports.keys()]) this.engine.cancel(report);
  }
}
