/** Tracks the round-trip time and the transfer progress ("motion") of the connection to a node. Pure: time is an
 * argument.
 *
 * A request should time out only if no data is flowing, but libzmq delivers only whole messages. The node therefore
 * sends a large reply in parts, and sends `working` messages while it receives a large request. Fast replies do not
 * count as progress: they cannot have delayed another reply, and counting them would hide that a request was lost. */

/** The initial and the maximum interval between unanswered hellos, the requests that serve as pings. */
const HELLO_MS = 500, HELLO_MAX_MS = 3000;
/** Round trips below NEAR_MS do not extend timeouts. Measurements above ROUND_TRIP_MAX_MS are ignored. */
export const NEAR_MS = 100, ROUND_TRIP_MAX_MS = 4000;
/** A node that has been silent for QUIET_MS must prove that it is alive, by answering a hello within PROOF_MS. */
export const QUIET_MS = 5000, PROOF_MS = 250;
/** A transfer that takes longer than this can delay other requests. */
export const SLOW_MS = 500;
/** A slow transfer may pause for STALL_MS while TCP recovers from packet loss. After a slow transfer, the link counts
 * as slow for REMEMBER_MS. */
export const STALL_MS = 5000, REMEMBER_MS = 600000;
const REPLY_BYTES_MAX = 8 << 20;
/** Nodes split a reply above this size into parts. A ZeroMQ proxy passes it on in one piece. */
export const PART_BYTES = 16 << 10;
export const PAGE_BYTES_MIN = 32 << 10, PAGE_BYTES_MAX = 1 << 20;
/** See Link.pathRoundTripMs. */
const QUEUED_MAX_MS = 250;
/** A follower that is at least DISTANT_MS away multiplies its pages, up to the limits of the protocol. */
const DISTANT_MS = 10, PAGE_ROWS = 1000, LIST_ROWS_MAX = 10000, LIST_BYTES_MAX = 4 << 20;

export class Link {
  roundTripMs = 0;
  /** The least round trip of this connection. */
  #leastMs = Infinity;
  /** When any transfer last made progress, and when a slow transfer last did. */
  movedMs = -Infinity;
  #slowMs = -Infinity;
  /** Set if the round-trip time has risen sharply, so that another hello measures it again. */
  isDoubted = false;
  /** When the node was last known to be alive. */
  heardMs = -Infinity;
  /** The send time of the newest answered request. */
  answeredMs = -Infinity;
  /** The number of unanswered hellos, and when the first of them was sent. */
  #hellos = 0;
  askedMs = 0;
  /** The connection is to be replaced: see abandon(). */
  isAbandoned = false;
  #parts: Uint8Array[] = [];
  /** The start time, request number, total size and received size of the reply that is arriving in parts. */
  beganMs = 0;
  #number = 0;
  #size = 0;
  #received = 0;

  /** Resets the state after the connection is lost. The round-trip time is kept, because the next connection probably
   * takes the same path. */
  reset(): void {
    this.movedMs = -Infinity;
    this.#leastMs = Infinity;
    this.#hellos = 0;
    this.#parts = [];
    this.isDoubted = this.isAbandoned = false;
  }

  // ---- the round trip ----

  /** The time to add to a timeout for a distant node: enough to retransmit a lost packet. */
  get slackMs(): number {
    return this.roundTripMs >= NEAR_MS ? 4 * this.roundTripMs : 0;
  }

  /** The round trip from which to size a window. A full window lengthens the round trip, and would thereby grow without
   * end. So a round trip above the least counts only up to QUEUED_MAX_MS. */
  get pathRoundTripMs(): number {
    return Math.min(this.roundTripMs, Math.max(this.#leastMs, QUEUED_MAX_MS));
  }

  get awaitsHello(): boolean {
    return this.#hellos > 0;
  }

  /** Records that a hello was sent. Returns when to send the next hello if there is no reply. */
  helloSent(nowMs: number): number {
    if (!this.awaitsHello) this.askedMs = nowMs;
    this.isDoubted = false;
    return nowMs + Math.min((HELLO_MS << Math.min(this.#hellos++, 3)) + this.slackMs, HELLO_MAX_MS);
  }

  /** Records the reply to a hello. `tookMs` is the round-trip time, or negative if that is unknown. */
  helloAnswered(tookMs: number): void {
    if (tookMs >= 0 && tookMs <= ROUND_TRIP_MAX_MS) {
      this.isDoubted = tookMs >= 2 * this.roundTripMs + NEAR_MS;
      this.roundTripMs = tookMs;
      this.#leastMs = Math.min(this.#leastMs, tookMs);
    }
    this.#hellos = 0;
  }

  /** Records the duration of a successful request. `blockMs` is how long the request allowed the node to wait. */
  replied(tookMs: number, blockMs: number, nowMs: number): void {
    this.#leastMs = Math.min(this.#leastMs, tookMs);
    if (tookMs < this.roundTripMs) this.roundTripMs = tookMs;
    else if (tookMs >= SLOW_MS + this.roundTripMs + blockMs) this.movedMs = nowMs;
  }

  // ---- motion ----

  movesSlowly(nowMs: number): void {
    this.movedMs = this.#slowMs = nowMs;
  }

  /** The time until which silence is expected, and does not suggest that the node has failed. */
  get expectedMs(): number {
    return this.movedMs + this.slackMs + (this.#slowMs === this.movedMs ? STALL_MS : 0);
  }

  isSlow(nowMs: number): boolean {
    return this.roundTripMs >= NEAR_MS || nowMs - this.#slowMs < REMEMBER_MS;
  }

  get isReceiving(): boolean {
    return this.#parts.length > 0;
  }

  /** Called when request `number` moves to another node. If its reply is partly received, this marks the connection for
   * replacement, so that the rest of the reply does not occupy the link. */
  abandon(number: number): void {
    if (this.isReceiving && number === this.#number) this.isAbandoned = true;
  }

  /** Adds one part of a reply. Returns the whole reply after the last part, "more" before that, and "invalid" if the
   * part does not continue the current reply. */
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

/** Adapts the page size (`bytes`) that watches and followers request. */
export class PageSize {
  bytes = PAGE_BYTES_MAX;
  /** Extra time to wait for a page, because a ZeroMQ proxy hides the progress of its transfer. */
  transferMs = 0;
  #scale = 1;

  onLost(): void {
    [this.bytes, this.#scale] = [PAGE_BYTES_MIN, 1];
  }

  /** Returns the fields that give the size of a follower's page. */
  ofFollower(): { limit: number; bytes: number } {
    const isLarger = this.#scale > 1 && this.bytes === PAGE_BYTES_MAX;
    return { limit: Math.min(this.#scale * PAGE_ROWS, LIST_ROWS_MAX),
      bytes: isLarger ? Math.min(this.#scale * this.bytes, LIST_BYTES_MAX) : this.bytes % PAGE_BYTES_MAX };
  }

  /** Pages grow while round trips take much of their time. So they stay small, and need little memory, if the node is
   * near, the link is narrow, or either side is busy. */
  onFollowerPage(tookMs: number, roundTripMs: number): void {
    const quickMs = roundTripMs >= DISTANT_MS ? roundTripMs + Math.min(3 * roundTripMs, SLOW_MS / 2) : 0;
    if (tookMs < quickMs && this.#scale * PAGE_ROWS < LIST_ROWS_MAX) this.#scale *= 2;
    else if (tookMs >= 2 * quickMs && this.#scale > 1) this.#scale /= 2;
  }

  /** Adjusts the extra waiting time after a large page has arrived in one piece. */
  onWholePage(tookMs: number): void {
    this.transferMs = tookMs >= SLOW_MS ? Math.min(2 * tookMs, 2 * STALL_MS) : 0;
  }

  /** Doubles the page size if a full page arrived quickly. After a slower page the size stays the same: a ZeroMQ proxy
   * passes on a page in one piece and hides its progress, so a larger page might not arrive before the request is
   * retried. */
  onFullPage(tookMs: number, link: Link): void {
    if (tookMs < SLOW_MS + 2 * link.roundTripMs) this.bytes = Math.min(2 * this.bytes, PAGE_BYTES_MAX);
  }
}
