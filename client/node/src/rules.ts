/** Which changes a follower returns, and when it must read the log. Pure: time is an argument.
 *
 * All matching changes up to `position` have been returned. Each event of the live stream contains the id of the
 * previous change on its topic. If that id is above `position`, an event was lost, and the follower catches up by
 * reading pages. A loss on one topic cannot be detected on another, so with several topics an event only signals that
 * there is something to read. If the log was trimmed past `position`, the follower subscribes again, and receives a
 * progress message for each topic. That message has the id of the topic's last change, and so shows whether a change
 * was missed. */

export const SILENCE_MS = 2000, CONTACT_MS = 5000, QUIET_MS = 10000;

/** "missed" means that a matching change was trimmed from the log before it was delivered, which ends the follower. */
export type Verdict = "ignore" | "deliver" | "gap" | "missed";

export class Rules {
  state: "catching up" | "live" | "truncated" = "catching up";
  /** Catching up continues at least until this id. */
  target = 0;
  gaps = 0;
  /** The topics that have "joined": their first progress message has arrived. */
  #joined = new Set<number>();
  /** In the truncated state, the joined topics have no undelivered change up to this id. */
  #proven = Infinity;
  /** When the follower last went live or delivered an event. */
  #quietMs = 0;
  /** The deadline for all topics to join. It is 0 while the follower first catches up after switching to this node. */
  #joinDueMs = 0;
  /** When the stream last showed that the node is alive, and how long the node had been without leader contact at its
   * last heartbeat. */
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

  /** Called after a switch to another node. All topics must join again, and a page is read to cover the gap. */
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

  /** Whether any topic has joined. */
  hasJoined(): boolean {
    return this.#joined.size > 0;
  }

  /** After a trim, checks whether a change on `topic` was missed. `prev` is the topic's last change up to `head`. */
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
    if (!first) this.gaps++; // the first progress message only gives the topic's position, and is not a gap
    return this.#catchUp(prev);
  }

  /** Handles a progress message that is about the node as a whole rather than one topic. */
  heartbeat(head: number, contactMs: number, nowMs: number): void {
    this.#heardMs = nowMs;
    this.contactMs = contactMs;
    if (this.state === "live" && head > this.position && nowMs >= this.#quietMs + QUIET_MS) this.#catchUp(this.position);
  }

  /** Decides whether to deliver a change from a page. */
  row(id: number): Verdict {
    if (id <= this.position) return "ignore";
    this.position = id;
    return "deliver";
  }

  /** Called when a page cannot be read because the log was trimmed. The follower can continue only with a new
   * subscription; see moved(). */
  truncated(): void {
    this.state = "truncated";
  }

  /** Handles the end of a page. Returns true if the follower is now live, or false if it needs another page. */
  pageEnd(scannedTo: number, atEnd: boolean, nowMs: number): boolean {
    this.position = Math.max(this.position, scannedTo);
    if (!atEnd || this.position < this.target) return false;
    this.state = "live";
    // Restart the silence timers, because the stream was not read while the follower was catching up.
    this.#heardMs = this.#quietMs = nowMs;
    this.#joinDueMs ||= nowMs + SILENCE_MS;
    return true;
  }

  /** Returns true if the follower should switch nodes, because the node is silent, has not confirmed all topics in
   * time, or has no leader. `slackMs` is extra time for network latency. It is doubled until all topics have joined,
   * because subscribing needs a handshake. */
  isSilent(nowMs: number, slackMs = 0): boolean {
    if (this.state === "catching up") return false;
    nowMs -= this.isJoined() ? slackMs : 2 * slackMs;
    if (!this.isJoined() && nowMs >= this.#joinDueMs) return true;
    return nowMs >= this.#heardMs + SILENCE_MS || this.contactMs > CONTACT_MS;
  }
}
