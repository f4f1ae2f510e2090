/** What the connection to a node has shown: its round trip, and bytes in motion. Pure: time is an argument.
 *
 * Time limits measure silence, but libzmq shows only whole messages. So the node sends a large reply in parts, and
 * `working` while a large request arrives. Replies that come quickly do not count as motion: they cannot have delayed
 * another one, and must not hide that a request was lost. */

/** Between hellos without reply. Older nodes disconnect a client that is silent for 5 s. */
const HELLO_MS = 500, HELLO_MAX_MS = 3000;
/** Shorter round trips need no allowance, and longer ones are not believed. */
export const NEAR_MS = 100, ROUND_TRIP_MAX_MS = 4000;
/** A node that was not heard for QUIET_MS must answer a hello within PROOF_MS. */
export const QUIET_MS = 5000, PROOF_MS = 250;
/** A transfer that takes longer can delay other requests. */
export const SLOW_MS = 500;
/** Such a transfer may pause for STALL_MS while TCP recovers from a loss, and its link counts as slow for REMEMBER_MS. */
export const STALL_MS = 5000, REMEMBER_MS = 600000;
const REPLY_BYTES_MAX = 8 << 20;
/** Only an older node sends a larger reply in one piece. */
export const PART_BYTES = 16 << 10;
export const PAGE_BYTES_MIN = 32 << 10, PAGE_BYTES_MAX = 1 << 20;

export class Link {
  roundTripMs = 0;
  /** The last motion, and the last one in the middle of a slow transfer. */
  movedMs = -Infinity;
  #slowMs = -Infinity;
  /** The round trip has jumped, so another hello measures it again. */
  isDoubted = false;
  /** The node was alive at this time. */
  heardMs = -Infinity;
  /** When the newest request that has a reply was sent. */
  answeredMs = -Infinity;
  /** Those without a reply, and when the first of them was sent. */
  #hellos = 0;
  askedMs = 0;
  /** The connection is to be replaced: see abandon(). */
  isAbandoned = false;
  #parts: Uint8Array[] = [];
  /** Of the reply that the parts belong to. */
  beganMs = 0;
  #number = 0;
  #size = 0;
  #received = 0;

  /** The connection is lost. The next one probably takes the same path. */
  reset(): void {
    this.movedMs = -Infinity;
    this.#hellos = 0;
    this.#parts = [];
    this.isDoubted = this.isAbandoned = false;
  }

  // ---- the round trip ----

  /** What a time limit adds for the distance: enough for a lost packet to be sent again. */
  get slackMs(): number {
    return this.roundTripMs >= NEAR_MS ? 4 * this.roundTripMs : 0;
  }

  get awaitsHello(): boolean {
    return this.#hellos > 0;
  }

  /** Returns when to send another one if there is no reply. */
  helloSent(nowMs: number): number {
    if (!this.awaitsHello) this.askedMs = nowMs;
    this.isDoubted = false;
    return nowMs + Math.min((HELLO_MS << Math.min(this.#hellos++, 3)) + this.slackMs, HELLO_MAX_MS);
  }

  /** `tookMs` is negative if it is not known. */
  helloAnswered(tookMs: number): void {
    if (tookMs >= 0 && tookMs <= ROUND_TRIP_MAX_MS) {
      this.isDoubted = tookMs >= 2 * this.roundTripMs + NEAR_MS;
      this.roundTripMs = tookMs;
    }
    this.#hellos = 0;
  }

  /** A request has succeeded. It allowed the node to wait for `blockMs`. */
  replied(tookMs: number, blockMs: number, nowMs: number): void {
    if (tookMs < this.roundTripMs) this.roundTripMs = tookMs;
    else if (tookMs >= SLOW_MS + this.roundTripMs + blockMs) this.movedMs = nowMs;
  }

  // ---- motion ----

  movesSlowly(nowMs: number): void {
    this.movedMs = this.#slowMs = nowMs;
  }

  /** Until this time, silence says nothing about the node. */
  get expectedMs(): number {
    return this.movedMs + this.slackMs + (this.#slowMs === this.movedMs ? STALL_MS : 0);
  }

  isSlow(nowMs: number): boolean {
    return this.roundTripMs >= NEAR_MS || nowMs - this.#slowMs < REMEMBER_MS;
  }

  get isReceiving(): boolean {
    return this.#parts.length > 0;
  }

  /** This request goes to another node. If its reply is stuck halfway, the rest must not take up the link. */
  abandon(number: number): void {
    if (this.isReceiving && number === this.#number) this.isAbandoned = true;
  }

  /** Returns the reply after its last part, and "invalid" for a part that does not continue a reply. */
  addPart(number: number, size: number, offset: number, data: Uint8Array, nowMs: number): Buffer | "more" | "invalid" {
    if (offset === 0) [this.#parts, this.#number, this.#size, this.#received, this.beganMs] = [[], number, size, 0, nowMs];
    const continues = (offset === 0 || this.isReceiving) && number === this.#number && size === this.#size && offset === this.#received;
    if (!continues || data.length === 0 || offset + data.length > size || size > REPLY_BYTES_MAX) {
      this.#parts = [];
      return "invalid";
    }
    this.#parts.push(data);
    this.#received += data.length;
    if (nowMs - this.beganMs >= SLOW_MS) this.movesSlowly(nowMs);
    return this.#received < size ? "more" : Buffer.concat(this.#parts.splice(0));
  }
}

/** The `bytes` that watches and followers ask for. */
export class PageSize {
  bytes = PAGE_BYTES_MAX;
  /** What the patience for a page adds, because an older node does not show its motion. */
  transferMs = 0;

  onLost(): void {
    this.bytes = PAGE_BYTES_MIN;
  }

  /** A large page has arrived in one piece. */
  onWholePage(tookMs: number): void {
    this.transferMs = tookMs >= SLOW_MS ? Math.min(2 * tookMs, 2 * STALL_MS) : 0;
  }

  /** A page twice as large must still arrive within the patience, because an older node sends no parts. */
  onFullPage(tookMs: number, link: Link): void {
    if (tookMs < SLOW_MS + 2 * link.roundTripMs) this.bytes = Math.min(2 * this.bytes, PAGE_BYTES_MAX);
  }
}
