/** Repeats the report that a consumer's copy is incomplete, so that its hold lasts and it counts as seen while it loads.
 *
 * A late repeat would mark a complete row as incomplete. So a repeat is retried until its outcome is known, and no
 * position is stored in the meantime. */
import assert from "node:assert/strict";
import type { Client } from "./client.js";
import type { Request } from "./engine.js";
import type { Fields } from "./msgpack.js";
import type { Seat } from "./seat.js";
import { nowMs } from "./sockets.js";

const REPEAT_MS = 60000, OUTCOME_MS = 86400000;

export class IncompleteRow {
  /** The hold from the options, or from the row as it was last read. */
  holdS = 0;
  #timer: NodeJS.Timeout | undefined;
  /** The repeat that may still take effect. */
  #request: Request | undefined;
  #isCancelled = false;

  constructor(private readonly client: Client, private readonly seat: Seat | undefined) {}

  repeat(report: Fields): void {
    assert(this.#timer === undefined, "the repeats of an earlier copy have stopped");
    this.#timer = setInterval(() => this.#send(report), Math.min((this.holdS * 1000) / 3 || Infinity, REPEAT_MS)).unref();
  }

  #send(report: Fields): void {
    if (this.#request || !this.seat?.isActive) return;
    const request = (this.#request = Object.assign(this.seat.report(report), { timeoutMs: OUTCOME_MS }));
    request.done = () => void (this.#isCancelled || (this.#request = undefined));
    this.seat.watch(request, nowMs());
    this.client.engine.start(request, nowMs());
    this.client.work();
  }

  /** Stops the repeats. Returns true if none of them can take effect any more, so that a position may be stored. */
  stop(): boolean {
    clearInterval(this.#timer);
    this.#timer = undefined;
    return this.#request === undefined;
  }

  /** A cancelled repeat may still take effect, so stop() returns false from then on. */
  close(): void {
    this.#isCancelled = !this.stop();
    if (this.#request) this.client.engine.cancel(this.#request);
  }
}
