/** One state of a mirror. It never changes, so reading it needs no coordination with updates.
 *
 * Consecutive snapshots share one map, which always holds the newest state, so the cost of an update does not depend on
 * the total number of keys. An older snapshot keeps the entries that its successor replaced, and a link to that
 * successor. A deleted key stays in the map as null, so that the key order is stable for iterators. Once the number of
 * replaced entries reaches the number of keys, the next snapshot gets its own copy of the map. This limits the memory
 * that deleted keys and old snapshots can hold. */
import { decodeMap, encode, type Fields } from "./msgpack.js";
import { Pacer } from "./pacer.js";
import { Change } from "./types.js";

/** The newest change of a key, in compact form. A Change would take several times the memory, and would keep the whole
 * reply that it came from in memory. */
export interface Entry {
  readonly data: Buffer;
  /** The other fields, as msgpack in a latin1 string. */
  readonly fields: string;
}

/** New entries by key; null deletes the key. */
export type Updates = Map<string, Entry | null>;

/** @internal Copies a change into an Entry. Node allocates small buffers from a shared pool, and one live buffer keeps
 * its whole pool in memory. The values of a scan arrive together and fill a pool, so they use pooled buffers. Every
 * other value gets its own allocation. */
export function toEntry({ id, ts, type, tags, ctype, headers, hash, writer, data }: Change, isFromScan: boolean): Entry {
  const fields: Fields = { id, ts, hash };
  if (type) fields.type = type;
  if (tags.length > 0) fields.tags = tags;
  if (ctype) fields.ctype = ctype;
  if (Object.keys(headers).length > 0) fields.headers = headers;
  if (writer.length > 0) fields.writer = writer;
  const copy = isFromScan ? Buffer.allocUnsafe(data.length) : Buffer.allocUnsafeSlow(data.length);
  copy.set(data);
  return { data: copy, fields: encode(fields).toString("latin1") };
}

function isSame(one: Entry | null | undefined, other: Entry | null | undefined): boolean {
  return one && other ? one.fields === other.fields && one.data.equals(other.data) : !one && !other;
}

/** Even a map with few keys is not copied until Snapshot.#uses exceeds this number. */
const REPLACED_MIN = 100;

/** An immutable map of the keys under a prefix, as they were at one change. Do not modify the buffers. */
export class Snapshot implements Iterable<[string, Buffer]> {
  /** The id of the change at which the cluster had exactly these keys and values. */
  readonly id: number;
  readonly size: number;
  readonly #shared: Updates;
  /** The number of earlier snapshots that shared this map, plus the number of entries replaced in it. */
  readonly #uses: number;
  /** #next is a later snapshot that shares the map. #replaced has this snapshot's entries for the keys that differ in
   * #next. */
  #next: Snapshot | undefined;
  #replaced: Updates | undefined;

  /** @internal The snapshot takes ownership of `entries`. */
  constructor(id: number, entries: Updates, size = entries.size, uses = 0) {
    this.id = id;
    this.size = size;
    this.#shared = entries;
    this.#uses = uses;
  }

  /** @internal */
  entry(key: string): Entry | null | undefined {
    const own = this.#next && this.#allReplaced().get(key);
    return own === undefined ? this.#shared.get(key) : own;
  }

  /** Merges the entries that later states have replaced into #replaced, and returns that map. The next read then need
   * not follow the links again. */
  #allReplaced(): Updates {
    const replaced = this.#replaced!;
    for (let next = this.#next!; next.#next; next = this.#next = next.#next)
      for (const [key, entry] of next.#replaced!) if (!replaced.has(key)) replaced.set(key, entry);
    return replaced;
  }

  get(key: string): Buffer | undefined {
    return this.entry(key)?.data;
  }

  has(key: string): boolean {
    return Boolean(this.entry(key));
  }

  /** The change that wrote the key, with its id, time, tags and headers. */
  change(key: string): Change | undefined {
    const entry = this.entry(key);
    return entry ? new Change({ ...decodeMap(Buffer.from(entry.fields, "latin1")), key, data: entry.data }, "") : undefined;
  }

  /** @internal */
  *stored(): Generator<[string, Entry], undefined> {
    for (const [key, newest] of this.#shared) {
      const entry = this.#next ? this.entry(key) : newest;
      if (entry) yield [key, entry];
    }
  }

  /** Iterates over keys and values in no particular order, like keys() and values(). */
  *entries(): Generator<[string, Buffer], undefined> {
    for (const [key, entry] of this.stored()) yield [key, entry.data];
  }

  *keys(): Generator<string, undefined> {
    for (const [key] of this.stored()) yield key;
  }

  *values(): Generator<Buffer, undefined> {
    for (const [, entry] of this.stored()) yield entry.data;
  }

  forEach(callback: (value: Buffer, key: string, snapshot: this) => void): void {
    for (const [key, entry] of this.stored()) callback(entry.data, key, this);
  }

  [Symbol.iterator](): Generator<[string, Buffer], undefined> {
    return this.entries();
  }

  // ---- the next state ----

  /** @internal Returns the state after the updates, and the keys that differ from this state. Call it only on the
   * newest state. */
  async updated(id: number, updates: Updates): Promise<[Snapshot, string[]]> {
    const keys: string[] = [], replaced: Updates = new Map(), pacer = new Pacer();
    let { size } = this;
    for (const [key, entry] of updates) {
      if (pacer.isDue()) await pacer.pause();
      const old = this.entry(key) ?? null;
      if (isSame(old, entry)) continue;
      keys.push(key);
      replaced.set(key, old);
      size += Number(Boolean(entry)) - Number(Boolean(old));
    }
    if (keys.length === 0 && id === this.id) return [this, keys];
    const uses = this.#uses + keys.length + 1, isShared = uses <= Math.max(size, REPLACED_MIN);
    const next = isShared ? new Snapshot(id, this.#shared, size, uses) : new Snapshot(id, await this.#copy(), size);
    if (isShared) [this.#next, this.#replaced] = [next, replaced];
    for (const key of keys) {
      if (pacer.isDue()) await pacer.pause();
      next.#shared.set(key, updates.get(key)!);
    }
    return [next, keys];
  }

  async #copy(): Promise<Updates> {
    const copy: Updates = new Map(), pacer = new Pacer();
    for (const [key, entry] of this.#shared) {
      if (pacer.isDue()) await pacer.pause();
      if (entry) copy.set(key, entry);
    }
    return copy;
  }

  /** @internal Like updated(), but the new state consists of `entries` only. The new snapshot takes ownership of that
   * map. */
  async replaced(id: number, entries: Map<string, Entry>): Promise<[Snapshot, string[]]> {
    const keys: string[] = [], pacer = new Pacer();
    for (const [key, entry] of entries) {
      if (!isSame(this.entry(key), entry)) keys.push(key);
      if (pacer.isDue()) await pacer.pause();
    }
    for (const key of this.keys()) {
      if (!entries.has(key)) keys.push(key);
      if (pacer.isDue()) await pacer.pause();
    }
    return [new Snapshot(id, entries), keys];
  }
}
