/** Handles the marker key that exists while `changeagent publish --large` changes a prefix in several puts. Pure.
 *
 * The marker's value is {} while the publisher has reserved the prefix but changed nothing. Once keys may have changed,
 * the value has a field `base`: the change id at which the keys under the prefix were last complete. */
import { ChangeagentError } from "./errors.js";
import type { Snapshot, Updates } from "./snapshot.js";

const OVERDUE_MS = 60000;

/** Returns the id of the last complete state that the marker names. Returns undefined if the marker has no valid
 * `base`, which means that the publisher has not changed any key yet. */
function baseOf(marker: Buffer): number | undefined {
  try {
    const { base } = JSON.parse(marker.toString()) as { base?: unknown };
    return typeof base === "number" && Number.isSafeInteger(base) && base >= 0 ? base : undefined;
  } catch {
    return undefined;
  }
}

export class MarkerHold {
  /** The marker's field `base`, or undefined if there is no marker or it has no such field. */
  base: number | undefined;
  /** The error to report once the marker has existed for OVERDUE_MS. */
  error: ChangeagentError | undefined;
  #sinceMs: number | undefined;

  constructor(private readonly prefix: string) {}

  #find(state: Snapshot | undefined, updates: Updates, isReset: boolean): Buffer | undefined {
    const key = `${this.prefix}/incomplete`;
    if (!this.prefix.endsWith("/")) return undefined;
    return isReset || updates.has(key) ? updates.get(key)?.data : state?.get(key);
  }

  /** Returns true if the mirror must not show the new state to the application yet, because a large publish is
   * incomplete. Call it for every "synced" event. A marker without `base` causes no delay, and is removed from the new
   * state. */
  holds(state: Snapshot | undefined, updates: Updates, isReset: boolean, nowMs: number): boolean {
    const marker = this.#find(state, updates, isReset);
    this.base = marker && baseOf(marker);
    if (this.base === undefined) {
      if (marker && isReset) updates.delete(`${this.prefix}/incomplete`);
      else if (marker) updates.set(`${this.prefix}/incomplete`, null);
      this.#sinceMs = this.error = undefined;
      return false;
    }
    if (nowMs >= (this.#sinceMs ??= nowMs) + OVERDUE_MS) {
      this.error ??= new ChangeagentError("E_INCOMPLETE", `a large publish has been incomplete for ${OVERDUE_MS / 1000} s; repeat it, ` +
        `or run \`changeagent rollback --large\` for ${this.prefix}`);
    }
    return true;
  }
}
