/** What programs give and get. */
import { forJson } from "./json.js";
import type { Fields } from "./msgpack.js";

/** The identity of a write. Sent again under it, even by another process, a write takes effect only once. */
export interface Write {
  /** 16 bytes. */
  readonly txid: Uint8Array;
  readonly born: bigint;
}

/** A Write after JSON.stringify() and JSON.parse(). */
export interface StoredWrite {
  readonly txid: { readonly type: "Buffer"; readonly data: readonly number[] };
  readonly born: string;
}

/** @internal */
export class WriteId implements Write {
  constructor(readonly txid: Uint8Array, readonly born: bigint) {}

  toJSON(): unknown {
    return forJson(this);
  }
}

/** A condition of a write: the newest change of this key, or of this tag, has this id; 0: there is none. With a
 * prefix: no key that begins with it has changed after this id. A cursor takes the place of the id, and also makes the
 * write fail if a restore has discarded that position. */
export type Expect = ({ key: string } | { tag: string } | { prefix: string }) & ({ id: number } | { cursor: string });

/** A change to be written. All of it is optional. */
export interface NewChange {
  data?: string | Uint8Array;
  /** What it is about: get({ key }) finds the newest change of a key. */
  key?: string;
  /** What readers can select by. */
  tags?: readonly string[];
  /** A number of your own. */
  type?: number | bigint;
  /** Content type of the data. */
  ctype?: string;
  headers?: Readonly<Record<string, string>>;
  /** Deletes the key. */
  delete?: boolean;
  /** Milliseconds, rounded up to whole seconds: the key is deleted after this time, unless it is written again. */
  ttl?: number;
}

/** The milliseconds of log time, in which its last six digits are lost. */
function toDate(ts: bigint): Date {
  return new Date(Number(ts / 1000000n));
}

const NO_BYTES = Buffer.alloc(0);

/** One change of the log. */
export class Change {
  /** 1, 2, 3 … without gaps, the same on every node. */
  readonly id: number;
  /** Log time, nanoseconds since 1970. */
  readonly ts: bigint;
  /** A number of the writer; a bigint where a number would round it. */
  readonly type: number | bigint;
  readonly key: string | undefined;
  readonly tags: readonly string[];
  readonly ctype: string;
  readonly headers: Readonly<Record<string, string>>;
  /** The key was deleted. */
  readonly delete: boolean;
  readonly data: Buffer;
  /** Bytes of the data, also where it was left out. */
  readonly size: number;
  /** Covers the log up to this change: equal hashes, equal logs. */
  readonly hash: Buffer;
  /** First half of the writer's public key; empty: it had none. */
  readonly writer: Buffer;
  /** The position after this change: a follower that starts there continues at any node, in any language. */
  readonly cursor: string;

  /** For the library: a row of a reply, and the first half of its cursor. */
  constructor(row: Fields, position: string) {
    this.id = row.id;
    this.ts = BigInt(row.ts ?? 0);
    this.type = row.type ?? 0;
    this.key = row.key ?? undefined;
    this.tags = row.tags ?? [];
    this.ctype = row.ctype ?? "";
    this.headers = row.headers ?? {};
    this.delete = row.delete ?? false;
    this.data = typeof row.data === "string" ? Buffer.from(row.data) : (row.data ?? Buffer.alloc(0));
    this.size = row.size ?? this.data.length;
    this.hash = row.hash ?? NO_BYTES;
    this.writer = row.writer ?? NO_BYTES;
    this.cursor = position && `${position}.${this.id}.${this.hash.toString("hex")}`;
  }

  get time(): Date {
    return toDate(this.ts);
  }

  text(): string {
    return this.data.toString();
  }

  /** The data, read as JSON. SyntaxError: it is none. */
  json(): unknown {
    return JSON.parse(this.text());
  }

  toJSON(): unknown {
    return forJson(this);
  }
}

/** What a watch delivers. At "reset", discard your copy and its cursor. Apply each "change" in order. At "synced", the
 * copy equals the state of the cluster at change `id`; `stale` means that the node has no leader and may lag. */
export type WatchEvent =
  | { readonly type: "reset" }
  | { readonly type: "change"; readonly change: Change }
  | { readonly type: "synced"; readonly id: number; readonly cursor: string; readonly stale: boolean };

/** What a follower with `checkpoint` delivers. At "reset", discard your copy: the state at change `id` follows, and then all
 * later changes. The rows of a checkpoint have no hash and no cursor. */
export type StateEvent =
  | { readonly type: "reset"; readonly id: number }
  | { readonly type: "change"; readonly change: Change };

/** What became of a write. */
export interface Result {
  /** Of its first change; 0 with the ack "sent", which has only the identity. */
  readonly id: number;
  readonly lastId: number;
  readonly ts: bigint;
  readonly hash: Buffer;
  readonly history: string;
  /** The position after it. */
  readonly cursor: string;
  /** What was reached. */
  readonly ack: string;
  readonly write: Write;
}

/** Some changes in the order of the log, and where the pages around them are. */
export interface Page {
  readonly changes: readonly Change[];
  /** list({ cursor }) continues after this page; scan({ after }) behind this key. */
  readonly next: string;
  /** list({ before }) gives the page before this one. */
  readonly prev: string;
  readonly atStart: boolean;
  /** Nothing after it matches; a page may be short, or empty, and not at the end. */
  readonly atEnd: boolean;
  readonly firstId: number;
  /** In a scan with `at`, the id of that point: pass it as `at` for the next page. */
  readonly lastId: number;
  /** No match up to this id is missing. */
  readonly scannedTo: number;
}

export interface Count {
  /** Always exact. */
  readonly count: number;
  /** As list() would transfer them; estimated from a sample unless `exact`. */
  readonly bytes: number;
  readonly exact: boolean;
  readonly firstId: number;
  readonly lastId: number;
}

/** The end of the log, as one node knows it. */
export interface Head {
  readonly id: number;
  readonly ts: bigint;
  readonly hash: Buffer;
  readonly cursor: string;
  /** The node has no contact with a leader: it may lag. */
  readonly stale: boolean;
}

/** One node. */
export interface Status {
  readonly node: string;
  readonly name: string;
  readonly role: string;
  readonly leader: string;
  /** For new work. */
  readonly ready: boolean;
  readonly firstId: number;
  readonly lastId: number;
  readonly cluster: string;
  readonly history: string;
  /** In words; empty: nothing. */
  readonly waitsFor: string;
  /** All that docs/internals/protocol.md lists, by the names there. */
  readonly fields: Fields;
}
