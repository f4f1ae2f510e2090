/** Lets the event loop run during a long computation. */
import { setImmediate } from "node:timers/promises";

const SLICE_MS = 5;
/** Reading the clock costs more than a step of most loops. */
const STEPS_PER_CHECK = 64;

/** In each step of a loop: `if (pacer.isDue()) await pacer.pause()`. */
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
