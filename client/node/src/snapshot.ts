/** One state of a mirror. It never changes, so reading it needs no coordination with the next one.
 *
 * A state is a large base map, which it shares with earlier states, and a small map of the keys that have changed since.
 * A new state copies only the small one. When that has grown too large, both are merged into a new base. */
import { decodeMap, encode } from "./msgpack.js";
import { Pacer } from "./pacer.js";
import { Change } from "./types.js";

/** The newest change of a key. A Change takes several times the memory, and keeps the whole reply that contained it. */
export interface Entry {
  readonly data: Buffer;
  /** The other fields, as msgpack in a latin1 string. */
  readonly fields: string;
}

/** New entries by key; null deletes the key. */
export type Updates = Map<string, Entry | null>;

/** @internal */
export function toEntry({ id, ts, type, tags, ctype, headers, hash, writer, data }: Change): Entry {
  const fields = { id, ts, hash, ...(type && { type }), ...(tags.length > 0 && { tags }), ...(ctype && { ctype }),
    ...(Object.keys(headers).length > 0 && { headers }), ...(writer.length > 0 && { writer }) };
  return { data: Buffer.from(data), fields: encode(fields).toString("latin1") };
}

function isSame(one: Entry | null | undefined, other: Entry | null | undefined): boolean {
  return one && other ? one.fields === other.fields && one.data.equals(other.data) : !one && !other;
}

/** This limit balances copying the small map for each state against copying the base for each merge. */
const recentMax = (keys: number): number => 4 * Math.sqrt(keys);

/** An immutable map of the keys under a prefix, as they were at one change. Do not modify the buffers. */
export class Snapshot implements Iterable<[string, Buffer]> {
  readonly #base: ReadonlyMap<string, Entry>;
  readonly #recent: Updates | undefined;

  /** @internal */
  constructor(id: number, base: ReadonlyMap<string, Entry>, recent?: Updates, size = base.size) {
    this.id = id;
    this.size = size;
    this.#base = base;
    this.#recent = recent;
  }

  /** The keys are those that the cluster had at this change. */
  readonly id: number;
  readonly size: number;

  /** @internal */
  entry(key: string): Entry | null | undefined {
    const recent = this.#recent?.get(key);
    return recent === undefined ? this.#base.get(key) : recent;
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
    for (const pair of this.#base) if (!this.#recent?.has(pair[0])) yield pair;
    for (const [key, entry] of this.#recent ?? []) if (entry) yield [key, entry];
  }

  /** In no particular order, like keys() and values(). */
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

  /** @internal Returns the state after the updates, and the keys that differ from this one. */
  async updated(id: number, updates: Updates): Promise<[Snapshot, string[]]> {
    const keys: string[] = [], pacer = new Pacer();
    let { size } = this;
    for (const [key, entry] of updates) {
      const old = this.entry(key);
      if (!isSame(old, entry)) keys.push(key);
      size += Number(Boolean(entry)) - Number(Boolean(old));
      if (pacer.isDue()) await pacer.pause();
    }
    if (keys.length === 0) return [new Snapshot(id, this.#base, this.#recent, size), keys];
    if ((this.#recent?.size ?? 0) + keys.length > recentMax(size)) return [new Snapshot(id, await this.#merged(updates)), keys];
    const recent: Updates = new Map(this.#recent);
    for (const key of keys) recent.set(key, updates.get(key)!);
    return [new Snapshot(id, this.#base, recent, size), keys];
  }

  async #merged(updates: Updates): Promise<Map<string, Entry>> {
    const base = new Map<string, Entry>(), pacer = new Pacer();
    for (const layer of [this.#base, this.#recent ?? [], updates]) {
      for (const [key, entry] of layer) {
        if (entry) base.set(key, entry);
        else base.delete(key);
        if (pacer.isDue()) await pacer.pause();
      }
    }
    return base;
  }

  /** @internal As updated(), for a state that has only these entries. It takes ownership of the map. */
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
