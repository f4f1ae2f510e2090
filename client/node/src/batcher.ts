/** Collects the events of a follower into batches. Every call of next() and nextBatch() passes through here, so an
 * event that was collected but not received is returned by the next call of either. */
import { checkMs } from "./calls.js";
import { checkNumber } from "./codec.js";
import { UsageError } from "./errors.js";
import { Handover } from "./handover.js";
import type { Token } from "./types.js";

type Next<T> = IteratorResult<T, undefined>;
/** The result of the follower's next(). The follower keeps the event until `result` is read; see handover.ts. */
type Outcome<T> = { result?: Next<T>; error?: unknown };

export class Batcher<T extends { type: unknown; token?: Token }> {
  /** The collected events, each with the cursor before it. The first #offered are the result of the last call. */
  readonly #held: { event: T; cursor: string }[] = [];
  #offered = 0;
  #handover: { isUnread: boolean } | undefined;
  #calls = 0;
  /** The call of the follower's next() that is in flight. It outlives a timeout. */
  #asked: Promise<Next<T>> | undefined;
  #wake: (outcome: Outcome<T>) => void = () => {};

  constructor(private readonly follower: { next(): Promise<Next<T>>; cursor(): string; hasManualAck(): boolean }) {}

  /** The position before the first event that was collected but not received, if there is such an event. */
  get before(): { cursor: string; token: Token } | undefined {
    const first = this.#held[this.#handover?.isUnread ? 0 : this.#offered];
    return first && { cursor: first.cursor, token: { ...first.event.token!, id: first.event.token!.id - 1 } };
  }

  /** Whether the application has received events from here, and has not asked for more. */
  get isHandedOver(): boolean {
    return this.#offered > 0 && !this.#handover!.isUnread;
  }

  next(): Promise<Next<T>> {
    this.#begin();
    this.#asked = undefined;
    if (this.#held.length === 0) return this.follower.next();
    this.#offered = 1;
    return (this.#handover = new Handover<Next<T>>({ value: this.#held[0]!.event, done: false })).offer();
  }

  nextBatch(count: number, timeout: number): Promise<T[]> {
    this.#begin();
    return (this.#handover = new Handover(this.#collect(count, timeout))).offer();
  }

  /** Drops the events that were received. An earlier call that is still waiting returns an empty batch. */
  #begin(): void {
    if (this.isHandedOver) this.#held.splice(0, this.#offered);
    this.#offered = 0;
    this.#calls++;
    this.#wake({});
  }

  async #collect(count: number, timeout: number): Promise<T[]> {
    if (!this.follower.hasManualAck()) throw new UsageError("nextBatch: follow with a consumer and manualAck: true");
    if (checkNumber("count", count) === 0) throw new UsageError("count: must be at least 1");
    if (timeout !== 0 && timeout !== Infinity) checkMs("timeout", timeout, 86400000);
    const held = this.#held, call = this.#calls;
    while (held.length < count && held.at(-1)?.event.type !== "reset") {
      const { result, error } = await this.#wait(held.length > 0 ? 0 : timeout), cursor = this.follower.cursor();
      if (call !== this.#calls) return [];
      if (error && held.length === 0) throw error; // otherwise the follower throws it again at the next call
      if (!result || result.done) break;
      held.push({ event: result.value, cursor });
    }
    const leavesReset = held.length > 1 && held.at(-1)!.event.type === "reset";
    this.#offered = Math.min(count, held.length - Number(leavesReset));
    return held.slice(0, this.#offered).map(({ event }) => event);
  }

  /** With 0 ms, waits for one turn of the event loop. */
  #wait(ms: number): Promise<Outcome<T>> {
    if (!this.#asked) {
      const asked = (this.#asked = this.follower.next());
      const end = (outcome: Outcome<T>): void => {
        if (this.#asked !== asked) return;
        this.#asked = undefined;
        this.#wake(outcome);
      };
      asked.then((result) => end({ result }), (error: unknown) => end({ error }));
    }
    return new Promise((resolve) => {
      const turn = ms === 0 ? setImmediate(resolve, {}) : undefined;
      const timer = ms > 0 && ms < Infinity ? setTimeout(resolve, ms, {}) : undefined;
      this.#wake = (outcome) => {
        clearImmediate(turn);
        clearTimeout(timer);
        resolve(outcome);
      };
    });
  }
}
