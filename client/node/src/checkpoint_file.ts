/** Reads the changes of a verified checkpoint from its SQLite file, in the order of the log. */
import { DatabaseSync } from "node:sqlite";
import { Unusable } from "./checkpoint_copy.js";
import { Refused } from "./errors.js";
import { matches } from "./followed.js";
import { decodeMap, type Fields } from "./msgpack.js";
import { Pacer } from "./pacer.js";
import { Change } from "./types.js";

const APPLICATION_ID = 0x63614350, VERSION = 1;
/** Text columns that may contain NUL are read as bytes. */
const ROWS = "SELECT id, tags, CAST(key AS BLOB) AS key, ts, type, CAST(ctype AS BLOB) AS ctype, writer, " +
  "CAST(data AS BLOB) AS data, headers FROM changes WHERE id <= ? ORDER BY id";

function toBuffer(bytes: Uint8Array | null): Buffer {
  return bytes ? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length) : Buffer.alloc(0);
}

function toChange(row: Fields, tags: string[]): Change {
  const headers = typeof row.headers === "string" ? JSON.parse(row.headers) : row.headers && decodeMap(row.headers);
  return new Change({ id: Number(row.id), ts: row.ts, type: row.type <= Number.MAX_SAFE_INTEGER ? Number(row.type) : row.type, tags, headers,
    key: toBuffer(row.key).toString(), ctype: toBuffer(row.ctype).toString(), writer: toBuffer(row.writer), data: toBuffer(row.data) }, "");
}

export class CheckpointFile {
  /** The id of the last change that changes() yields; 0 if there is none. */
  lastId = 0;
  readonly #database: DatabaseSync;

  /** Only changes with one of `tags` are read, or all changes if `tags` is empty. */
  constructor(path: string, private readonly tags: readonly string[], private readonly signal: AbortSignal) {
    try {
      this.#database = new DatabaseSync(path, { readOnly: true });
    } catch (error) {
      throw new Refused("E_IO", `cannot open the copy of the checkpoint at ${path}: ${(error as Error).message}`);
    }
  }

  /** Checks the format, and finds `lastId`. Throws Unusable. */
  async check(): Promise<void> {
    try {
      if (this.#database.prepare("PRAGMA application_id").get()?.application_id !== APPLICATION_ID) throw new Error("wrong application id");
      const version = this.#database.prepare("PRAGMA user_version").get()?.user_version;
      if (version !== VERSION) throw new Unusable("version", `it has format ${version}, which this library cannot read; upgrade the library`);
      this.#database.prepare(ROWS);
      for await (const [row] of this.#select("SELECT id, tags FROM changes ORDER BY id DESC")) {
        this.lastId = Number(row.id);
        break;
      }
    } catch (error) {
      throw error instanceof Unusable ? error : new Unusable("corrupt", `it is not a checkpoint (${(error as Error).message})`);
    }
  }

  async *changes(): AsyncGenerator<Change, void> {
    try {
      for await (const [row, tags] of this.#select(ROWS, BigInt(this.lastId))) yield toChange(row, tags);
    } catch (error) {
      throw new Refused("E_IO", `cannot read the copy of the checkpoint: ${(error as Error).message}`);
    }
  }

  async *#select(sql: string, ...parameters: bigint[]): AsyncGenerator<[row: Fields, tags: string[]], void> {
    const pacer = new Pacer();
    const rows: Iterable<Fields> = this.#database.prepare(sql, { readBigInts: true }).iterate(...parameters);
    for (const row of rows) {
      if (pacer.isDue()) await pacer.pause();
      this.signal.throwIfAborted();
      const tags: string[] = JSON.parse(row.tags);
      if (this.tags.length === 0 || tags.some((tag) => this.tags.some((term) => matches(term, tag)))) yield [row, tags];
    }
  }

  /** Closes the database. Any iteration over changes() must have finished. */
  close(): void {
    this.#database.close();
  }
}
