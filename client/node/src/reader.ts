/** Receives from a ZeroMQ socket.
 *
 * zeromq.js aborts the process if a worker thread ends while a receive() is pending (zeromq.js issue 411), and a worker
 * that is terminated gets no chance to close its sockets. So in a worker a socket is polled, and receive() is called
 * only when a message is already waiting. */
import { isMainThread } from "node:worker_threads";
import type { Dealer, Subscriber } from "zeromq";

export const IS_POLLED = !isMainThread;
/** The pause between two polls is a fraction of the time since the last message, from 1 ms to PAUSE_MAX_MS. */
const PAUSE_SHARE = 1 / 50, PAUSE_MAX_MS = 20;
/** The reader yields to the event loop after this many consecutive messages. */
const BURST_MAX = 500;

export class Reader {
  #activeMs = performance.now();
  #burst = 0;
  #timer: NodeJS.Timeout | undefined;
  #resume: () => void = () => {};

  /** `onPoll` is called before each poll, if the socket is polled. */
  constructor(private readonly socket: Dealer | Subscriber, private readonly onPoll: () => void = () => {}) {
    if (IS_POLLED) socket.receiveTimeout = 0;
  }

  /** Returns the frames of the next message. The promise rejects when the socket is closed. */
  receive(): Promise<Buffer[]> {
    return IS_POLLED ? this.#poll() : this.socket.receive();
  }

  async #poll(): Promise<Buffer[]> {
    while (!this.socket.closed && (++this.#burst > BURST_MAX || !this.socket.readable)) {
      const pauseMs = Math.min((performance.now() - this.#activeMs) * PAUSE_SHARE, PAUSE_MAX_MS);
      await new Promise<void>((resolve) => (this.#timer = setTimeout((this.#resume = resolve), Math.ceil(pauseMs))));
      this.#burst = 0;
      if (!this.socket.closed) this.onPoll();
    }
    this.#activeMs = performance.now();
    return this.socket.receive();
  }

  /** Ends a long pause between polls early. Call it when a reply is expected. */
  hurry(): void {
    if (!IS_POLLED) return;
    const now = performance.now(), isLong = (now - this.#activeMs) * PAUSE_SHARE > 1;
    this.#activeMs = now;
    if (!isLong) return;
    clearTimeout(this.#timer);
    this.#resume();
  }
}
