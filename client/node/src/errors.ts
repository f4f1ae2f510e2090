/** What a call can fail with. One class for each thing that a program can do about it. */
import { forJson, withJson } from "./json.js";
import type { Fields } from "./msgpack.js";
import type { Write } from "./types.js";

/** The base of all others. A write that ended with any but OutcomeOpen was not done. */
export class ChangeagentError extends Error {
  /** The error of the protocol, such as "E_NO_LEADER". */
  readonly code: string;
  /** A sentence with advice. */
  readonly detail: string;
  /** Of a write: its identity, for outcome() or to send it again. */
  readonly write: Write | undefined;
  /** Truncated: the first change that is kept. */
  readonly firstId: number;
  /** Truncated, from a read with `at`: the earliest point that can be read. */
  readonly earliestId: number;
  /** Truncated: where a copy of the state is, if the cluster has one. */
  readonly checkpoint: Fields | undefined;
  /** E_HISTORY: the present history of the log, the one that it continues, and the last change that both have. */
  readonly history: string;
  readonly parent: string;
  readonly forkId: number;
  /** Conflict: which condition does not hold, 1 is the first, and the id of the newest change found; 0: none. */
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
    // structuredClone() and postMessage() keep only the message, the stack and the cause of an error.
    const fields = Object.fromEntries(Object.entries(this).filter(([name, value]) => value && name !== "detail"));
    Object.defineProperty(this, "cause", { value: withJson(fields), writable: true, configurable: true });
  }

  toJSON(): unknown {
    return forJson({ ...this, message: this.message });
  }
}

/** The cluster does not do it, and a retry does not help. `code` says why. */
export class Refused extends ChangeagentError {}

/** An argument is wrong. Nothing was sent. */
export class UsageError extends ChangeagentError {
  constructor(detail: string, code = "E_BAD_REQUEST") {
    super(code, detail);
  }
}

/** No node did it in time. A write was not done, and will not be. */
export class TimedOut extends ChangeagentError {}

/** It is not known whether the write was done, or still will be: ask outcome(error.write). */
export class OutcomeOpen extends ChangeagentError {}

/** The cluster had no leader for all that time. A write was not done. */
export class NoLeader extends ChangeagentError {}

/** The changes asked for were removed from the log, which begins at `firstId`. */
export class Truncated extends ChangeagentError {}

/** A condition of the write does not hold. It was not done. */
export class Conflict extends ChangeagentError {}
