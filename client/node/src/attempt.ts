/** The retries of one request, and what is known about its outcome. Pure: time is an argument.
 *
 * A write is sent again under the same identity. A node refuses one send, not the write: while any other send has no
 * definite reply, the outcome is open. */

const PAUSE_MS = 20, PAUSE_MAX_MS = 500;
/** How long a write that missed its end without a reply is asked about: as an election may take. */
const SETTLE_MS = 1000;
/** A transfer that is cut again and again must not postpone the timeout forever. */
const MOVING_SENDS_MAX = 5;

export type Outcome = "none" | "open" | "final";

/** From a reply `failed`. */
export interface Refusal {
  error: string;
  retryable: boolean;
  outcome: Outcome;
  retryAfterMs: number;
}

export class Attempt {
  state: "ready" | "sent" | "paused" | "done" | "failed" = "ready";
  /** Where the next send should go. */
  otherNode = false;
  sameNode = false;
  /** Sends so far, numbered from 1. */
  count = 0;
  dueMs = 0;
  #endMs = 0;
  #replyMs = 0;
  /** No refusal can change that the outcome is open. */
  staysOpen = false;
  error = "";
  retryable = false;
  outcome: Outcome = "none";
  /** The timeout if it counts from the last progress, otherwise 0. */
  renewalMs = 0;
  /** How many sends made progress, and the last of them. */
  movingSends = 0;
  #movingSend = -1;
  #deadlineMs: number;
  /** A send was refused, or left without a reply. */
  #wasInVain = false;
  /** The last send may outlast the deadline until then. */
  #heldMs = 0;
  #unsettled = new Set<number>();
  /** The error is news: no send was left without a reply since. */
  #hasError = false;
  #pauses = 0;

  constructor(readonly isWrite: boolean, nowMs: number, timeoutMs: number) {
    this.#deadlineMs = nowMs + timeoutMs;
  }

  /** When a write ends that is not done by then and never will be; 0: it has no end. */
  get endMs(): number {
    return this.#endMs;
  }

  /** The reply may come so much later than the end; without one, the outcome is open soon. */
  setEnd(endMs: number, replyMs: number): void {
    this.#endMs = endMs;
    this.#replyMs = replyMs;
    this.renewalMs = 0;
    this.#deadlineMs = Math.min(this.#deadlineMs, endMs + replyMs + SETTLE_MS);
  }

  /** A write that may have been done, or may still be. */
  isOpen(): boolean {
    return this.isWrite && (this.staysOpen || this.#unsettled.size > 0);
  }

  isOver(): boolean {
    return this.state === "done" || this.state === "failed";
  }

  /** Whether it is still open if this send did nothing. */
  isOpenWithout(send: number): boolean {
    return this.staysOpen || this.#unsettled.size > (this.#unsettled.has(send) ? 1 : 0);
  }

  #fail(error: string, retryable: boolean, outcome: Outcome = this.isOpen() ? "open" : "none"): void {
    Object.assign(this, { state: "failed", error, retryable, outcome });
  }

  /** For good, and not by a reply: the caller does not wait, no node accepts it, or none can do it. */
  end(error: string): void {
    if (!this.isOver()) this.#fail(this.isOpen() && error === "E_CLOSED" ? "E_OPEN" : error, error === "E_CLOSED");
  }

  /** Until the end of a write, and a little longer, only one node is asked: then its "not done" is certain. */
  sent(nowMs: number, patienceMs: number): void {
    this.state = "sent";
    this.#unsettled.add(++this.count);
    this.otherNode = this.sameNode = false;
    this.#heldMs = 0;
    this.dueMs = nowMs < this.#endMs ? this.#endMs + this.#replyMs : nowMs + patienceMs;
  }

  /** Bytes moved at the first time, so no other copy is sent before the second.
   *
   * To upload a write again that was sent in vain is no progress, but a copy that moves may finish. */
  progress(movedMs: number, dueMs: number): void {
    if (this.state === "sent") this.dueMs = Math.max(this.dueMs, dueMs);
    if (this.#movingSend !== this.count) this.movingSends++;
    this.#movingSend = this.count;
    if (!this.renewalMs || this.movingSends > MOVING_SENDS_MAX) return;
    if (this.isWrite && this.#wasInVain) this.#heldMs = Math.max(this.#heldMs, dueMs);
    else this.#deadlineMs = Math.max(this.#deadlineMs, movedMs + this.renewalMs, dueMs);
  }

  /** The last send was overdue, but moves again. */
  resume(): void {
    this.state = "sent";
    this.otherNode = false;
  }

  /** Starts the timeout again and returns true, if it has passed and no node has returned an error. */
  renew(nowMs: number): boolean {
    if (this.#hasError || nowMs < this.#deadlineMs) return false;
    this.#deadlineMs = nowMs + this.renewalMs;
    return true;
  }

  done(): void {
    this.state = "done";
  }

  #pauseMs(askedMs: number, jitter: number): number {
    const pause = askedMs || Math.min(PAUSE_MS << Math.min(this.#pauses, 5), PAUSE_MAX_MS);
    this.#pauses++;
    return pause + (jitter % (Math.floor(pause / 4) + 1));
  }

  /** This send was refused. `jitter`, any number, spreads the retries of many clients. */
  refused(send: number, refusal: Refusal, nowMs: number, jitter: number): void {
    if (this.isOver()) return;
    if (refusal.outcome === "open") this.staysOpen = true;
    else this.#unsettled.delete(send);
    this.error = refusal.error;
    this.retryable = refusal.retryable;
    this.#hasError = this.#wasInVain = true;
    // The node gave up the write at its end, but another send may still be done: the next reply settles it.
    const unsettled = refusal.error === "E_ABORTED" && refusal.outcome === "none" && this.isOpen();
    if (!refusal.retryable && !unsettled) {
      const isFinal = !this.isWrite || refusal.outcome === "final";
      this.#fail(refusal.error, false, isFinal ? refusal.outcome : undefined);
    } else if (send === this.count && this.state === "sent") {
      // Else the last one may still succeed.
      this.state = "paused";
      this.sameNode = refusal.error === "E_QUOTA"; // that node reserves a time for the retry
      this.otherNode = refusal.error !== "E_BUSY" && refusal.error !== "E_QUOTA";
      this.dueMs = nowMs + (this.sameNode ? refusal.retryAfterMs : this.#pauseMs(refusal.retryAfterMs, jitter));
    }
  }

  /** Makes the write ready again and returns true, if this send is the only one that could have taken effect. The caller
   * knows that it did not. */
  takeBack(send: number): boolean {
    if (this.state !== "sent" || this.staysOpen || this.#unsettled.size > 1 || !this.#unsettled.delete(send)) return false;
    this.again();
    return true;
  }

  /** No send so far can take effect; the next one is due immediately. */
  again(): void {
    this.state = "ready";
    this.sameNode = true;
    this.#unsettled.clear();
  }

  /** The connection of the last send is lost: tries another node at once. */
  lost(): void {
    if (this.state !== "sent") return;
    this.state = "ready";
    this.otherNode = true;
  }

  get #limitMs(): number {
    return this.state === "sent" ? Math.max(this.#deadlineMs, this.#heldMs) : this.#deadlineMs;
  }

  /** Handles timeouts and the end of pauses. */
  tick(nowMs: number): void {
    if (this.isOver()) return;
    if (nowMs >= this.#limitMs) {
      // An error that a node returned says more than "timeout".
      if (this.isOpen()) this.#fail("E_OPEN", true, "open");
      else this.#fail(this.#hasError ? this.error : "E_TIMEOUT", this.#hasError ? this.retryable : true, "none");
    } else if (this.#endMs && nowMs >= this.#endMs && this.state !== "sent" && !this.isOpen()) {
      this.#fail("E_ABORTED", false, "none");
    } else if (this.state === "sent" && nowMs >= this.dueMs) {
      this.state = "ready";
      this.otherNode = this.#wasInVain = true;
      this.#hasError = false;
    } else if (this.state === "paused" && nowMs >= this.dueMs) {
      this.state = "ready";
    }
  }

  /** When tick() has something to do. */
  nextMs(): number {
    const waits = this.state === "sent" || this.state === "paused";
    const due = waits ? Math.min(this.dueMs, this.#limitMs) : this.#deadlineMs;
    return this.#endMs && this.state !== "sent" ? Math.min(due, this.#endMs) : due;
  }
}
