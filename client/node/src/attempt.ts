/** The retries of one request, and what is known about its outcome. Pure: time is an argument.
 *
 * A "send" is one transmission of the request to a node. Every retry of a write uses the same write id. A rejection
 * applies to one send, not to the write as a whole: while any other send has no definite reply, the outcome is unknown
 * ("open"). */

const PAUSE_MS = 20, PAUSE_MAX_MS = 500;
/** How long to keep asking for the outcome of a write whose deadline passed without a reply. This leaves time for a
 * leader election. */
const SETTLE_MS = 1000;
/** Transfer progress extends the timeout for at most this many sends. Otherwise a transfer that keeps being interrupted
 * could postpone the timeout forever. */
const MOVING_SENDS_MAX = 5;

export type Outcome = "none" | "open" | "final";

/** The fields of a `failed` reply that control retries. */
export interface Refusal {
  error: string;
  retryable: boolean;
  outcome: Outcome;
  retryAfterMs: number;
}

export class Attempt {
  state: "ready" | "sent" | "paused" | "done" | "failed" = "ready";
  /** Whether the next send should avoid the node of the last send, or go to that node again. */
  otherNode = false;
  sameNode = false;
  /** Sends so far, numbered from 1. */
  count = 0;
  dueMs = 0;
  #endMs = 0;
  #replyMs = 0;
  /** If set, the outcome stays unknown even if every send is rejected. */
  staysOpen = false;
  error = "";
  retryable = false;
  outcome: Outcome = "none";
  /** The timeout to restart whenever a transfer makes progress, or 0 if the timeout is fixed. */
  renewalMs = 0;
  /** The number of sends that made progress; #movingSend is the latest such send. */
  movingSends = 0;
  #movingSend = -1;
  #deadlineMs: number;
  /** Whether any send was rejected or timed out. */
  #wasInVain = false;
  /** The last send may continue until this time, even past the deadline. */
  #heldMs = 0;
  #unsettled = new Set<number>();
  /** True if `error` was received from a node, and no send has timed out since. */
  #hasError = false;
  #pauses = 0;

  constructor(readonly isWrite: boolean, nowMs: number, timeoutMs: number) {
    this.#deadlineMs = nowMs + timeoutMs;
  }

  /** The write's deadline, after which it can no longer take effect, or 0 if it has no deadline. */
  get endMs(): number {
    return this.#endMs;
  }

  /** Sets the time after which the write can no longer take effect. The reply may arrive up to `replyMs` later. If
   * there is still no reply SETTLE_MS after that, the write fails with an unknown outcome. */
  setEnd(endMs: number, replyMs: number): void {
    this.#endMs = endMs;
    this.#replyMs = replyMs;
    this.renewalMs = 0;
    this.#deadlineMs = Math.min(this.#deadlineMs, endMs + replyMs + SETTLE_MS);
  }

  /** Returns true for a write with an unknown outcome: it may have taken effect, or still may. */
  isOpen(): boolean {
    return this.isWrite && (this.staysOpen || this.#unsettled.size > 0);
  }

  isOver(): boolean {
    return this.state === "done" || this.state === "failed";
  }

  /** Returns true if the outcome would still be unknown, assuming that `send` had no effect. */
  isOpenWithout(send: number): boolean {
    return this.staysOpen || this.#unsettled.size > (this.#unsettled.has(send) ? 1 : 0);
  }

  #fail(error: string, retryable: boolean, outcome: Outcome = this.isOpen() ? "open" : "none"): void {
    Object.assign(this, { state: "failed", error, retryable, outcome });
  }

  /** Fails the request without further retries. This is used when the caller stops waiting, no node accepts the client,
   * or no node supports the request. */
  end(error: string): void {
    if (!this.isOver()) this.#fail(this.isOpen() && error === "E_CLOSED" ? "E_OPEN" : error, error === "E_CLOSED");
  }

  /** Records a send. For a write with a deadline, the send does not time out until shortly after that deadline. The
   * write thus stays with one node, and if that node replies that the write did not take effect, the outcome is
   * certain. */
  sent(nowMs: number, patienceMs: number): void {
    this.state = "sent";
    this.#unsettled.add(++this.count);
    this.otherNode = this.sameNode = false;
    this.#heldMs = 0;
    this.dueMs = nowMs < this.#endMs ? this.#endMs + this.#replyMs : nowMs + patienceMs;
  }

  /** Records that bytes were transferred at `movedMs`, and postpones the next retry until `dueMs`.
   *
   * Uploading a write again after a failed send does not restart the timeout, but the upload may finish as long as it
   * makes progress. */
  progress(movedMs: number, dueMs: number): void {
    if (this.state === "sent") this.dueMs = Math.max(this.dueMs, dueMs);
    if (this.#movingSend !== this.count) this.movingSends++;
    this.#movingSend = this.count;
    if (!this.renewalMs || this.movingSends > MOVING_SENDS_MAX) return;
    if (this.isWrite && this.#wasInVain) this.#heldMs = Math.max(this.#heldMs, dueMs);
    else this.#deadlineMs = Math.max(this.#deadlineMs, movedMs + this.renewalMs, dueMs);
  }

  /** Goes back to waiting for the last send, which was overdue but is making progress again. */
  resume(): void {
    this.state = "sent";
    this.otherNode = false;
  }

  /** If the timeout has expired and no node has returned an error, restarts the timeout and returns true. */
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

  /** Records that a node rejected `send`. `jitter` is an arbitrary number that spreads out the retries of many
   * clients. */
  refused(send: number, refusal: Refusal, nowMs: number, jitter: number): void {
    if (this.isOver()) return;
    if (refusal.outcome === "open") this.staysOpen = true;
    else this.#unsettled.delete(send);
    this.error = refusal.error;
    this.retryable = refusal.retryable;
    this.#hasError = this.#wasInVain = true;
    // If the node aborted the write at its deadline but another send may have taken effect, keep retrying: the next
    // reply decides the outcome.
    const unsettled = refusal.error === "E_ABORTED" && refusal.outcome === "none" && this.isOpen();
    if (!refusal.retryable && !unsettled) {
      const isFinal = !this.isWrite || refusal.outcome === "final";
      this.#fail(refusal.error, false, isFinal ? refusal.outcome : undefined);
    } else if (send === this.count && this.state === "sent") {
      // Only a rejection of the last send causes a retry; if an earlier send was rejected, the last one may still
      // succeed.
      this.state = "paused";
      this.sameNode = refusal.error === "E_QUOTA"; // the same node has reserved a time slot for the retry
      this.otherNode = refusal.error !== "E_BUSY" && refusal.error !== "E_QUOTA";
      this.dueMs = nowMs + (this.sameNode ? refusal.retryAfterMs : this.#pauseMs(refusal.retryAfterMs, jitter));
    }
  }

  /** If `send` is the only send without a definite reply, schedules an immediate retry of the write and returns true.
   * The caller must know that `send` had no effect. */
  takeBack(send: number): boolean {
    if (this.state !== "sent" || this.staysOpen || this.#unsettled.size > 1 || !this.#unsettled.delete(send)) return false;
    this.again();
    return true;
  }

  /** Schedules an immediate retry on the same node. The caller must know that no earlier send can take effect. */
  again(): void {
    this.state = "ready";
    this.sameNode = true;
    this.#unsettled.clear();
  }

  /** Schedules an immediate retry on another node, because the connection of the last send was lost. */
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
      // Prefer a node's error, which is more informative than a timeout.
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

  /** Returns the time at which tick() must be called next. */
  nextMs(): number {
    const waits = this.state === "sent" || this.state === "paused";
    const due = waits ? Math.min(this.dueMs, this.#limitMs) : this.#deadlineMs;
    return this.#endMs && this.state !== "sent" ? Math.min(due, this.#endMs) : due;
  }
}
