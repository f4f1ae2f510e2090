/** Which changes a follower returns, and when it must read the log. Pure: time is an argument.
 *
 * All matching changes up to `position` have been returned. Each event of the live stream contains the id of the one
 * before it on its topic. If that is above `position`, something was lost, and the follower catches up by reading pages.
 * A lost change of one topic does not show on another: with several topics an event is only a signal that there is
 * something to read. Where the log was cut behind `position`, the first progress of a new subscription to each topic
 * shows whether a change of it was missed. */

export const SILENCE_MS = 2000, CONTACT_MS = 5000, QUIET_MS = 10000;

/** "missed": it was cut from the log before it was returned. That is the end. */
export type Verdict = "ignore" | "deliver" | "gap" | "missed";

export class Rules {
  state: "catching up" | "live" | "truncated" = "catching up";
  /** Catching up ends here or later. */
  target = 0;
  gaps = 0;
  /** Topics that sent their first progress. */
  #joined = new Set<number>();
  /** Truncated: the topics that joined have no change up to this id. */
  #proven = Infinity;
  /** Since then the position has not moved. */
  #quietMs = 0;
  /** When all topics should have joined; 0: not live yet on this node. */
  #joinDueMs = 0;
  /** When the stream last showed that the node is alive, and for how long it had no contact with a leader then. */
  #heardMs = 0;
  contactMs = 0;

  constructor(public topics: number, public position: number, nowMs: number) {
    this.moved(nowMs);
  }

  #catchUp(target: number): Verdict {
    this.state = "catching up";
    this.target = target;
    return "gap";
  }

  /** To another node: joins the topics anew, and reads a page to cover the time in between. */
  moved(nowMs: number): void {
    const truncated = this.state === "truncated";
    if (!truncated) this.#catchUp(this.position);
    this.#joined.clear();
    this.#proven = Infinity;
    this.#joinDueMs = truncated ? nowMs + SILENCE_MS : 0;
    this.contactMs = 0;
    this.#heardMs = nowMs;
  }

  isJoined(): boolean {
    return this.#joined.size === this.topics;
  }

  /** `prev` is the last change of this topic up to `head`. */
  #prove(topic: number, head: number, prev: number): Verdict {
    if (prev > this.position) return "missed";
    this.#joined.add(topic);
    this.#proven = Math.min(head, this.#proven);
    if (!this.isJoined()) return "ignore";
    this.position = Math.max(this.position, this.#proven);
    return this.#catchUp(this.position);
  }

  event(topic: number, id: number, prev: number, nowMs: number): Verdict {
    this.#heardMs = nowMs;
    if (this.state === "truncated") return this.#prove(topic, id - 1, prev);
    if (id <= this.position) return "ignore";
    if (prev > this.position) {
      this.gaps++;
      return this.#catchUp(id);
    }
    if (this.topics > 1) return this.#catchUp(id);
    this.position = id;
    this.#quietMs = nowMs;
    return "deliver";
  }

  progress(topic: number, head: number, prev: number, nowMs: number): Verdict {
    this.#heardMs = nowMs;
    if (this.state === "truncated") return this.#prove(topic, head, prev);
    const first = !this.#joined.has(topic);
    this.#joined.add(topic);
    if (prev <= this.position) return "ignore";
    if (!first) this.gaps++; // the first one only says where the topic is
    return this.#catchUp(prev);
  }

  /** The progress of the node. */
  heartbeat(head: number, contactMs: number, nowMs: number): void {
    this.#heardMs = nowMs;
    this.contactMs = contactMs;
    if (this.state === "live" && head > this.position && nowMs >= this.#quietMs + QUIET_MS) this.#catchUp(this.position);
  }

  /** A change of a page. */
  row(id: number): Verdict {
    if (id <= this.position) return "ignore";
    this.position = id;
    return "deliver";
  }

  /** Instead of a page: it was cut. Only a new subscription leads on (moved). */
  truncated(): void {
    this.state = "truncated";
  }

  /** True: live from now on. False: another page is needed. */
  pageEnd(scannedTo: number, atEnd: boolean, nowMs: number): boolean {
    this.position = Math.max(this.position, scannedTo);
    if (!atEnd || this.position < this.target) return false;
    this.state = "live";
    this.#heardMs = this.#quietMs = nowMs; // its frames waited in the socket
    this.#joinDueMs ||= nowMs + SILENCE_MS;
    return true;
  }

  /** Another node should be used: this one is silent, has not joined in time, or has no leader. `slackMs` allows for the
   * distance, and counts twice for joining, which takes a handshake. */
  isSilent(nowMs: number, slackMs = 0): boolean {
    if (this.state === "catching up") return false;
    nowMs -= this.isJoined() ? slackMs : 2 * slackMs;
    if (!this.isJoined() && nowMs >= this.#joinDueMs) return true;
    return nowMs >= this.#heardMs + SILENCE_MS || this.contactMs > CONTACT_MS;
  }
}
