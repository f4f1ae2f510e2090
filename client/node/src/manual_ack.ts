/** Decides which position a named consumer may store if the application acknowledges its changes by itself.
 *
 * Between two resets, the ids of the delivered changes ascend, so one id covers all before it. A reset counts as id 0. It
 * is followed by the rows of a state, which give no position until all of them are acknowledged. */
import { randomInt } from "node:crypto";
import { UsageError } from "./errors.js";
import type { Token } from "./types.js";

export class ManualAck {
  /** Counted from a random number, so that a token fits only its follower, even after a restart. */
  #resets = randomInt(2 ** 47);
  #delivered = -1;
  #acked = -1;
  /** The last row of the state, and the position that it reaches. */
  #stateLast = -1;
  #stateEnd = -1;

  /** Ignores all earlier tokens. */
  restart(): void {
    [this.#resets, this.#delivered, this.#acked, this.#stateLast, this.#stateEnd] = [this.#resets + 1, -1, -1, -1, -1];
  }

  onReset(): Token {
    this.restart();
    return this.onChange(0, true);
  }

  /** Call this for every change that is delivered. */
  onChange(id: number, isState: boolean): Token {
    if (this.#acked >= this.#delivered) this.#acked = id - 1;
    if (isState) this.#stateLast = id;
    else if (this.#delivered === this.#stateLast) this.#stateEnd = id - 1;
    this.#delivered = id;
    return { resets: this.#resets, id };
  }

  /** Takes the arguments of ack(), or `last` if there are none. A token that is missing by mistake must not cover all
   * changes. Ignores a token from before a reset, or of another follower. */
  take(given: readonly (Token | { token?: Token } | undefined)[], last: Token | undefined): void {
    if (given.length === 0 && last === undefined) return;
    const one = (given.length > 0 ? given[0] : last) as (Token & { token?: Token }) | undefined;
    const token = one?.token ?? one;
    if (typeof token?.resets !== "number") throw new UsageError("ack: expected the token of a change, or the change");
    if (token.resets === this.#resets && token.id > this.#acked && token.id <= this.#delivered) this.#acked = token.id;
  }

  /** Lowers the follower's `position` to the one that may be stored. Returns -1 if there is none. */
  limit(position: number): number {
    if (this.#acked >= this.#delivered) return position;
    return this.#acked >= this.#stateLast ? Math.max(this.#acked, this.#stateEnd) : -1;
  }
}

/** Checks the arguments of ack(). Without manual acknowledgment, a token would acknowledge all that was delivered. */
export function checkAck(acks: ManualAck | undefined, given: readonly unknown[]): void {
  if (!acks && given.length > 0) throw new UsageError("ack: to acknowledge up to a change, follow with manualAck: true");
}
