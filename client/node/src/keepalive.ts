/** Keeps sending the heartbeats of a mirror with a consumer name while one of its "change" listeners blocks the event
 * loop, for example in execSync(). During that time a worker thread (keepalive_worker.ts) sends the heartbeats. */
import { Worker } from "node:worker_threads";
import type { ClientOptions } from "./client.js";
import type { Log } from "./engine.js";
import type { Fields } from "./msgpack.js";

/** Indexes into the array that both threads share. While listeners are pending, a timer keeps changing the value at
 * PULSE. If the value stops changing, the worker knows that the event loop is blocked. */
export const PULSE = 0, IS_CONNECTED = 1;
/** Special values at PULSE. IDLE means that no listener is pending, and CLOSED that the mirror is closed. */
export const IDLE = 0, CLOSED = -1;
const PULSE_MS = 1000, EXIT_MS = 2000;

/** The settings with which the worker's own client connects to the same cluster. */
export interface Access {
  endpoints: readonly string[];
  options: ClientOptions;
}

export interface KeepaliveData extends Access {
  heartbeat: Fields;
  shared: Int32Array;
}

const running = new Set<Int32Array>();

/** Tells all workers to stop, and waits for them to disconnect. zeromq.js can abort the process if a thread is ended
 * while it has sockets. */
function stopAll(): void {
  for (const shared of running) Atomics.store(shared, PULSE, CLOSED);
  for (const shared of running) Atomics.wait(shared, IS_CONNECTED, 1, EXIT_MS);
}

export class Keepalive {
  readonly #shared = new Int32Array(new SharedArrayBuffer(8));
  #pending = 0;
  #pulses = 0;
  #timer: NodeJS.Timeout | undefined;
  #hasStarted = false;
  #isClosed = false;

  constructor(private readonly access: Access, private readonly heartbeat: Fields, private readonly warn: Log) {}

  /** Calls `listeners`, and keeps the heartbeats going until the returned promise has settled. */
  async during<T>(listeners: () => Promise<T>): Promise<T> {
    if (!this.#hasStarted) this.#start();
    if (this.#pending++ === 0) this.#timer = setInterval(() => this.#pulse(), PULSE_MS).unref();
    this.#pulse();
    try {
      return await listeners();
    } finally {
      if (--this.#pending === 0) clearInterval(this.#timer);
      this.#pulse();
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#pulse();
  }

  #pulse(): void {
    this.#pulses = (this.#pulses % 0x7fffffff) + 1;
    Atomics.store(this.#shared, PULSE, this.#isClosed ? CLOSED : this.#pending > 0 ? this.#pulses : IDLE);
    Atomics.notify(this.#shared, PULSE);
  }

  /** Starts the worker. A failure only causes a warning: a bundler may have left out the file of the worker, and a
   * sandbox may forbid threads. */
  #start(): void {
    const onError = (error: Error): void => this.warn("a mirror cannot send heartbeats while its listener blocks, because a thread failed:", error.message);
    const workerData: KeepaliveData = { ...this.access, heartbeat: this.heartbeat, shared: this.#shared };
    this.#hasStarted = true;
    try {
      const worker = new Worker(new URL("./keepalive_worker.js", import.meta.url), { workerData, execArgv: [] });
      worker.on("error", onError).unref();
      if (running.size === 0) process.on("exit", stopAll);
      running.add(this.#shared);
      worker.on("exit", () => running.delete(this.#shared) && running.size === 0 && process.off("exit", stopAll));
    } catch (error) {
      onError(error as Error);
    }
  }
}
