/** Tells a node that a named mirror is running. Nothing waits for the reply, which may be queued behind a large page, and is
 * an error if the node is too old. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import type { Fields } from "./msgpack.js";

export const HEARTBEAT_MS = 5000;
/** The feature level from which a report can have `flags`. */
export const STATUS_LEVEL = 9;
/** In `flags`: this watcher keeps sending heartbeats. */
export const PRESENCE = 1;

function bootId(): string {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "utf8");
  } catch {
    return "";
  }
}

/** Builds the heartbeat message. Its `process` field identifies the machine, so that the workers of one server can
 * share a name, however they are started. */
export function heartbeatOf(name: string, prefix: string): Fields {
  const digest = createHash("sha256").update(`${bootId()}${hostname()}/${name}`).digest();
  return { verb: "heartbeat", consumer: name, prefix, process: digest.readUIntBE(0, 6) };
}
