/** Steps a consumer's seat (seat.ts) in the background, and gives the name up at the end. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "./client.js";
import { Seat } from "./seat.js";
import { nowMs } from "./sockets.js";

const STEP_MS = 100, POLL_MS = 5;
/** How long a consumer that ends waits for its last position and its release to be stored. */
const END_MS = 2000;

export class SeatTimer {
  readonly seat: Seat;
  /** Called after a step in the background. */
  onStep: () => void = () => {};
  #timer: NodeJS.Timeout | undefined;

  constructor(private readonly client: Client, name: string, isCopy = false) {
    this.seat = new Seat(client.engine, name, isCopy);
    // The engine calls this in the middle of its work.
    this.seat.wake = () => void setImmediate(() => this.#timer && this.#stepAside());
  }

  #stepAside(): void {
    this.step(nowMs());
    this.onStep();
  }

  /** The first call claims the name. Returns true if it has started a request. */
  step(now: number): boolean {
    if (this.seat.state === "left") return false;
    this.#timer ??= setInterval(() => this.#stepAside(), STEP_MS).unref();
    const hasStarted = this.seat.step(now);
    if (hasStarted) this.client.work();
    return hasStarted;
  }

  /** `flush` sends the last position, and is called until it returns true. */
  async leave(flush: () => boolean): Promise<void> {
    const { client, seat } = this, end = nowMs() + END_MS + client.engine.slackMs;
    clearInterval(this.#timer);
    this.#timer = undefined;
    for (let isFlushed = !seat.leave(); !client.isClosed && nowMs() < end; await sleep(POLL_MS)) {
      isFlushed ||= flush();
      if (isFlushed && seat.release(nowMs())) break;
      client.work();
    }
    seat.cancel();
  }
}
