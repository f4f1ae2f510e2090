/** changeagent: a client for a replicated log of changes. docs/node.md is the manual. */
export { Changes, Client, type ClientOptions, type PutOptions } from "./client.js";
export type {
  CallOptions, Filter, FollowOptions, GetOptions, HistoryOptions, ListOptions, MirrorOptions, Point, Range, ScanOptions,
  StateOptions, WaitOptions, WatchOptions, WriteOptions,
} from "./calls.js";
export { ChangeagentError, Conflict, NoLeader, OutcomeOpen, Refused, TimedOut, Truncated, UsageError } from "./errors.js";
export { Follower } from "./follower.js";
export { Mirror, type MirrorEvents } from "./mirror.js";
export { Snapshot } from "./snapshot.js";
export { StateFollower } from "./state_follower.js";
export { Change } from "./types.js";
export type { Count, Expect, Head, NewChange, Page, Result, StateEvent, Status, StoredWrite, Token, WatchEvent, Write } from "./types.js";
export { Watcher } from "./watcher.js";
