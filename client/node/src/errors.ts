/** The errors that a call can throw. There is one class for each way in which a program can react. */
import { forJson, withJson } from "./json.js";
import type { Fields } from "./msgpack.js";
import type { Write } from "./types.js";

/** The base class of all errors of this library. A write that failed with any error except OutcomeOpen did not take
 * effect. */
export class ChangeagentError extends Error {
  /** The error of the protocol, such as "E_NO_LEADER". */
  readonly code: string;
  /** A description of the error for people, with advice on what to do. */
  readonly detail: string;
  /** For a failed write, its id. Pass it to outcome(), or use it to send the write again. */
  readonly write: Write | undefined;
  /** For Truncated: the id of the first change that the log retains. */
  readonly firstId: number;
  /** For Truncated from a read with `at`: the earliest point that can be read. */
  readonly earliestId: number;
  /** For Truncated: a checkpoint from which the state can be loaded, if the cluster has one. */
  readonly checkpoint: Fields | undefined;
  /** For E_HISTORY, which means that the log was replaced, as by a restore. `history` identifies the current log,
   * `parent` identifies the log that it forked from, and `forkId` is the last change that is known to have survived, or 0. */
  readonly history: string;
  readonly parent: string;
  readonly forkId: number;
  /** For Conflict: `unmet` is the number of the failed condition, counted from 1. `current` is the id of the newest
   * change found for that condition, or 0 if there is no such change. */
  readonly unmet: number;
  readonly current: number;

  constructor(code: string, detail: string, write?: Write, reply: Fields = {}) {
    super(`${code}: ${detail}`);
    this.name = new.target.name;
    this.code = code;
    this.detail = detail;
    this.write = write;
    this.firstId = reply.first_id ?? 0;
    this.earliestId = reply.earliest_id ?? 0;
    this.checkpoint = reply.checkpoint ? withJson(reply.checkpoint) : undefined;
    this.history = reply.history ?? "";
    this.parent = reply.parent ?? "";
    this.forkId = reply.fork_id ?? 0;
    this.unmet = reply.unmet ?? 0;
    this.current = reply.current ?? 0;
    // Copy the fields into `cause`, because structuredClone() and postMessage() keep only the message, the stack and
    // the cause of an error.
    const fields = Object.fromEntries(Object.entries(this).filter(([name, value]) => value && name !== "detail"));
    Object.defineProperty(this, "cause", { value: withJson(fields), writable: true, configurable: true });
  }

  toJSON(): unknown {
    return forJson({ ...this, message: this.message });
  }
}

/** The cluster rejected the request, and a retry will not help. `code` says why. */
export class Refused extends ChangeagentError {}

/** An argument is wrong. Nothing was sent. */
export class UsageError extends ChangeagentError {
  constructor(detail: string, code = "E_BAD_REQUEST") {
    super(code, detail);
  }
}

/** No node completed the request in time. If it was a write, it did not take effect and never will. */
export class TimedOut extends ChangeagentError {}

/** The write may have taken effect, or still may. Call outcome(error.write) to find out. */
export class OutcomeOpen extends ChangeagentError {}

/** The request failed because no leader was available. If it was a write, it did not take effect. */
export class NoLeader extends ChangeagentError {}

/** The changes asked for were removed from the log, which begins at `firstId`. */
export class Truncated extends ChangeagentError {}

/** A condition of the write does not hold, so the write did not take effect. */
export class Conflict extends ChangeagentError {}
