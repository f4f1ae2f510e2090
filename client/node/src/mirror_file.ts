/** Keeps the state of a mirror in a file, which several processes may share without a lock.
 *
 * A process writes only to a file that it has created itself and renamed into place; it then appends the keys that change.
 * The other processes read the header, and replace the file only if it falls behind their own state. */
import { createHash, type Hash } from "node:crypto";
import { readFileSync, readlinkSync, realpathSync, statSync, type Stats } from "node:fs";
import { open, rename, rm, stat, type FileHandle } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { historyOf } from "./codec.js";
import type { Log } from "./engine.js";
import { HEADER_BYTES, decodeHeader, decodeRecords, encodeHeader, encodeRecords, hasOldRecords, sha256, type Header } from "./mirror_format.js";
import { Snapshot, type Entry } from "./snapshot.js";
import { removeAbandoned, temporaryPath } from "./temporary.js";

const CHUNK_BYTES = 256 << 10;
/** The pause between two writes, and after one that has failed. */
const PAUSE_MS = 100, RETRY_MS = 1000;
/** GRACE_MS is how long we wait for another process to write the same state. A file also records when the cluster last
 * confirmed its state. The other process's file counts as current if that time is at most CONFIRMED_SLACK_MS before our
 * own last confirmation. This tolerance is longer than the interval between confirmations ("synced" events). */
const GRACE_MS = 400, CONFIRMED_SLACK_MS = 6000;
/** The file is rewritten when its records exceed twice their initial size by more than this many bytes. */
const GROWTH_BYTES = 64 << 10;
/** If more keys than this have changed in one state, rewriting the file is about as fast as appending them. */
const APPEND_KEYS_MAX = 20000;
/** If the file's confirmation time is more than this far in the future, the age of its state is unknown. */
const CLOCK_SLACK_MS = 5000;
/** Erasing old private values pauses this many times as long as a rewrite has taken. */
const REST_FACTOR = 9;
const SYMLINKS_MAX = 40;
/** The name of the change header that marks a value as private, as it appears in Entry.fields. */
const PRIVATE_MARK = "changeagent-private";
/** Temporary files are removed at this age, because a file that a crashed process left behind may contain private
 * values. */
const ABANDONED_MS = 60000;

export interface SavedState {
  readonly snapshot: Snapshot;
  readonly cursor: string;
  /** When the cluster last confirmed the state, in milliseconds since 1970; 0 if it never has. */
  readonly confirmed: number;
}

/** Returns the final target of a symlink, because a rename would replace the symlink itself. Unlike realpath(), this
 * also works if the target does not exist yet. */
function followSymlinks(path: string): string {
  try {
    for (let count = 0; count < SYMLINKS_MAX; count++) path = resolve(realpathSync(dirname(path)), readlinkSync(path));
  } catch {
    // `path` is not a symlink, so it is the final target.
  }
  return path;
}

/** Throws if the file exists and is not a regular file. Opening a pipe would block, and a device must not be
 * replaced. */
function checkRegular(stats: Stats | undefined): void {
  if (stats && !stats.isFile()) throw new Error("it is not a regular file");
}

/** A file that this process has created. */
class OwnFile {
  /** True if appended records have replaced a private value. The file is rewritten from the time `eraseAt` on. */
  mustErase = false;
  eraseAt = 0;
  #length = 0;
  #lengthMax = 0;
  readonly #hash: Hash = createHash("sha256");

  constructor(readonly handle: FileHandle, private readonly prefix: Buffer) {}

  get isFull(): boolean {
    return this.#length > this.#lengthMax;
  }

  /** Returns true if `path` still refers to this file, and other users have no access to it. */
  async isAt(path: string): Promise<boolean> {
    const [own, other] = await Promise.all([this.handle.stat({ bigint: true }), stat(path, { bigint: true }).catch(() => undefined)]);
    return own.ino === other?.ino && own.dev === other.dev && (own.mode & 0o077n) === 0n;
  }

  async #write(bytes: Buffer, position: number): Promise<void> {
    for (let done = 0; done < bytes.length;)
      done += (await this.handle.write(bytes, done, bytes.length - done, position + done)).bytesWritten;
  }

  /** Appends records and updates the header. The records reach the disk before the header that commits them. After a
   * failure, the file must be closed. */
  async append(records: Iterable<[string, Entry | null | undefined]>, { snapshot, cursor, confirmed }: SavedState): Promise<void> {
    const before = this.#length;
    for (const chunk of encodeRecords(records, CHUNK_BYTES)) {
      await this.#write(chunk, HEADER_BYTES + this.#length);
      this.#hash.update(chunk);
      this.#length += chunk.length;
    }
    const hasGrown = this.#length > before, digest = this.#hash.copy().digest();
    if (hasGrown) await this.handle.datasync();
    await this.#write(encodeHeader({ prefix: this.prefix, cursor, id: snapshot.id, confirmed, length: this.#length, digest }), 0);
    if (hasGrown || this.#lengthMax === 0) await this.handle.datasync();
    this.#lengthMax ||= 2 * this.#length + GROWTH_BYTES;
  }
}

export class MirrorFile {
  readonly path: string;
  readonly #prefix: Buffer;
  readonly #closing = new AbortController();
  readonly #sweeper = setInterval(() => void removeAbandoned(this.path, ABANDONED_MS), ABANDONED_MS).unref();
  #own: OwnFile | undefined;
  /** The newest state, and the id at which its keys last changed. `#due` is set while it still has to be written. */
  #newest: (SavedState & { changedAt: number }) | undefined;
  #due: (SavedState & { changedAt: number }) | undefined;
  /** True if one of `#keys` has or had a private value. */
  #hasPrivate = false;
  #eraser: NodeJS.Timeout | undefined;
  #changedAt = 0;
  /** The keys that have changed since the last write to our own file; undefined if the file must be rewritten. */
  #keys: Set<string> | undefined;
  #writing: Promise<void> | undefined;
  #isFirstWrite = true;
  /** The file's header, if load() found that the file is corrupt or may contain outdated private values. Such a file
   * must be replaced. */
  #rejected: Header | undefined;

  constructor(path: string, prefix: string, private readonly warn: Log) {
    this.path = followSymlinks(path);
    this.#prefix = sha256(prefix);
  }

  // ---- reading ----

  /** Returns the saved state, or undefined if the file is missing or unusable. An unusable file causes a warning. */
  load(): SavedState | undefined {
    let found = this.#read();
    if (typeof found === "string") found = this.#read(); // another process may have been writing the header
    if (typeof found === "object" && this.#rejected) this.save(found, []);
    if (typeof found !== "string") return found;
    this.warn(`the mirror file ${this.path} is ignored:`, `${found}; the mirror waits for the cluster, and then replaces the file`);
    return undefined;
  }

  /** Returns a string with the reason if the file cannot be used. */
  #read(): SavedState | string | undefined {
    try {
      checkRegular(statSync(this.path));
      const bytes = readFileSync(this.path), header = (this.#rejected = decodeHeader(bytes));
      if (header && !header.prefix.equals(this.#prefix)) return "it belongs to another prefix";
      const entries = header && decodeRecords(bytes, header);
      if (!header || !entries) return "it is corrupt, or was not written by this library";
      if (!bytes.includes(PRIVATE_MARK) || !hasOldRecords(bytes, entries)) this.#rejected = undefined;
      this.#changedAt = header.id;
      const confirmed = header.confirmed > Date.now() + CLOCK_SLACK_MS ? 0 : header.confirmed;
      return { snapshot: new Snapshot(header.id, entries), cursor: header.cursor, confirmed };
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === "ENOENT" ? undefined : (error as Error).message;
    }
  }

  /** Returns true if the file already has `state` or a later state, and the file's confirmation time is at most
   * `slackMs` before `state.confirmed`. */
  async #isCurrent(state: SavedState & { changedAt: number }, slackMs: number): Promise<boolean> {
    const handle = await open(this.path).catch(() => undefined);
    if (!handle) return false;
    const { buffer } = await handle.read(Buffer.alloc(HEADER_BYTES), 0, HEADER_BYTES, 0).finally(() => handle.close());
    const header = decodeHeader(buffer);
    if (!header || !header.prefix.equals(this.#prefix) || this.#rejected?.digest.equals(header.digest)) return false;
    return historyOf(header.cursor) === historyOf(state.cursor) && header.id >= state.changedAt &&
      header.confirmed >= state.confirmed - slackMs && header.confirmed <= Date.now();
  }

  // ---- writing ----

  /** Writes the state in the background. `keys` are those that differ from the previous state. */
  save(state: SavedState, keys: readonly string[]): void {
    if (keys.length > 0 || state.snapshot.id < this.#changedAt) this.#changedAt = state.snapshot.id;
    // Appending leaves old values in the file, so rewrite the file if the old or the new value of a changed key is
    // marked private. The new value's mark matters because the old value may have been a secret that was not marked.
    const hasPrivate = (snapshot?: Snapshot): boolean => keys.some((key) => snapshot?.entry(key)?.fields.includes(PRIVATE_MARK));
    this.#hasPrivate ||= hasPrivate(this.#newest?.snapshot) || hasPrivate(state.snapshot);
    if (keys.length > APPEND_KEYS_MAX) this.#keys = undefined;
    if (this.#keys) for (const key of keys) this.#keys.add(key);
    this.#due = this.#newest = { ...state, changedAt: this.#changedAt };
    this.#writing ??= this.#run();
  }

  #eraseIfDue(): void {
    if (this.#own?.mustErase && this.#newest) this.save(this.#newest, []);
  }

  async #run(): Promise<void> {
    clearTimeout(this.#eraser);
    while (this.#due) {
      const state = this.#due, keys = this.#keys, isLast = this.#closing.signal.aborted;
      if (this.#own) this.#own.mustErase ||= this.#hasPrivate;
      this.#due = undefined;
      this.#keys = new Set();
      this.#hasPrivate = false;
      try {
        await this.#write(state, keys);
        await this.#pause(PAUSE_MS);
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException;
        this.warn(`cannot write the mirror file ${this.path}:`, `${code ?? message}; the mirror stays current in memory, ` +
          "but check that the directory exists, is writable and has free space");
        if (this.#own?.mustErase) this.#own.eraseAt = 0; // the next attempt rewrites the file
        else await this.#release();
        if (!isLast) this.#due ??= state;
        await this.#pause(RETRY_MS);
      }
    }
    this.#writing = undefined;
    if (this.#own?.mustErase) this.#eraser = setTimeout(() => this.#eraseIfDue(), this.#own.eraseAt - performance.now()).unref();
  }

  async #write(state: SavedState & { changedAt: number }, keys: Set<string> | undefined): Promise<void> {
    if (this.#own && !(await this.#own.isAt(this.path))) await this.#release();
    const erases = this.#own?.mustErase && (performance.now() >= this.#own.eraseAt || this.#closing.signal.aborted);
    if (this.#own && keys && !this.#own.isFull && !erases) {
      await this.#own.append([...keys].map((key) => [key, state.snapshot.entry(key)]), state);
      return;
    }
    checkRegular(await stat(this.path).catch(() => undefined));
    const isFirst = this.#isFirstWrite;
    this.#isFirstWrite = false;
    if (isFirst) await removeAbandoned(this.path, ABANDONED_MS);
    if (!this.#own && !isFirst) await this.#pause(GRACE_MS);
    if (this.#own || !(await this.#isCurrent(state, isFirst ? 0 : CONFIRMED_SLACK_MS))) await this.#replace(state);
  }

  async #replace(state: SavedState): Promise<void> {
    const temporary = temporaryPath(this.path), began = performance.now();
    const own = new OwnFile(await open(temporary, "wx", 0o600), this.#prefix);
    try {
      await own.append(state.snapshot.stored(), state);
      await rename(temporary, this.path);
    } catch (error) {
      await own.handle.close().catch(() => {});
      await rm(temporary, { force: true });
      throw error;
    }
    await this.#release();
    this.#own = own;
    this.#rejected = undefined;
    const directory = await open(dirname(this.path)).catch(() => undefined); // not every system can sync a directory
    await directory?.sync().catch(() => {}).finally(() => directory.close());
    own.eraseAt = performance.now() + REST_FACTOR * (performance.now() - began);
  }

  #pause(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.#closing.signal }).catch(() => {});
  }

  async #release(): Promise<void> {
    const own = this.#own;
    this.#own = undefined;
    await own?.handle.close().catch(() => {});
  }

  /** Writes the last state, and closes the file. */
  async close(): Promise<void> {
    this.#closing.abort();
    clearInterval(this.#sweeper);
    await this.#writing;
    this.#eraseIfDue();
    await this.#writing;
    await this.#release();
  }
}
