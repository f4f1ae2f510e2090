/** Lets the event loop run during a long computation. */
import { setImmediate } from "node:timers/promises";

const SLICE_MS = 5;
/** The clock is read only once in this many steps, because reading it costs more than a typical loop step. */
const STEPS_PER_CHECK = 64;

/** Splits a long loop into time slices. In each iteration, run `if (pacer.isDue()) await pacer.pause()`. */
export class Pacer {
  #steps = 0;
  #dueMs = performance.now() + SLICE_MS;

  isDue(): boolean {
    return ++this.#steps % STEPS_PER_CHECK === 0 && performance.now() >= this.#dueMs;
  }

  async pause(): Promise<void> {
    await setImmediate();
    this.#dueMs = performance.now() + SLICE_MS;
  }
}
