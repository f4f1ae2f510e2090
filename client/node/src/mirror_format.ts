/** The format of a mirror's file: a header, and then records that each write or delete a key. Pure.
 *
 * The header has the length and the checksum of the records. Records beyond this length are not part of the state, so a
 * writer can append them first, and then commit them by replacing the header, which fits into one disk sector. */
import { createHash } from "node:crypto";
import { decodeMap, encode } from "./msgpack.js";
import type { Entry } from "./snapshot.js";

export const HEADER_BYTES = 512;
const MAGIC = Buffer.from("changeagent mirror for Node 1\n"), HASH_BYTES = 32;
/** A record begins with the sizes of its key, fields and data. A deletion has no fields. */
const SIZES_BYTES = 12;

export interface Header {
  /** The SHA-256 of the prefix. The prefix itself may be too long for the header. */
  prefix: Buffer;
  /** The cursor of the state, which includes the cluster id and the history id. */
  cursor: string;
  id: number;
  /** When the cluster last confirmed the state, in milliseconds since 1970; 0 if it never has. */
  confirmed: number;
  /** The length and the SHA-256 of the records. */
  length: number;
  digest: Buffer;
}

export const sha256 = (data: Uint8Array | string): Buffer => createHash("sha256").update(data).digest();

export function encodeHeader(header: Header): Buffer {
  const bytes = Buffer.alloc(HEADER_BYTES), fields = encode(header), end = HEADER_BYTES - HASH_BYTES;
  fields.copy(bytes, bytes.writeUInt16BE(fields.length, MAGIC.copy(bytes)));
  sha256(bytes.subarray(0, end)).copy(bytes, end);
  return bytes;
}

/** Returns undefined if the bytes do not begin with an intact header. */
export function decodeHeader(bytes: Buffer): Header | undefined {
  const end = HEADER_BYTES - HASH_BYTES, start = MAGIC.length + 2;
  if (!MAGIC.equals(bytes.subarray(0, MAGIC.length))) return undefined;
  if (!sha256(bytes.subarray(0, end)).equals(bytes.subarray(end, HEADER_BYTES))) return undefined;
  return decodeMap(bytes.subarray(start, start + bytes.readUInt16BE(MAGIC.length))) as Header | undefined;
}

/** Yields the records in chunks of about `chunkBytes`. */
export function* encodeRecords(records: Iterable<[string, Entry | null | undefined]>, chunkBytes: number): Generator<Buffer> {
  let chunk = Buffer.alloc(0), at = 0;
  for (const [key, entry] of records) {
    const keyBytes = Buffer.byteLength(key), fields = entry?.fields ?? "", dataBytes = entry?.data.length ?? 0;
    const size = SIZES_BYTES + keyBytes + fields.length + dataBytes;
    if (at + size > chunk.length) {
      if (at > 0) yield chunk.subarray(0, at);
      chunk = Buffer.allocUnsafe(Math.max(size, chunkBytes));
      at = 0;
    }
    for (const part of [keyBytes, fields.length, dataBytes]) at = chunk.writeUInt32BE(part, at);
    at += chunk.write(key, at);
    if (!entry) continue;
    at += chunk.write(fields, at, "latin1");
    at += entry.data.copy(chunk, at);
  }
  if (at > 0) yield chunk.subarray(0, at);
}

/** Returns true if the file is longer than its current entries require, so that it may contain outdated records. */
export function hasOldRecords(file: Buffer, entries: Map<string, Entry>): boolean {
  let size = HEADER_BYTES;
  for (const [key, { fields, data }] of entries) size += SIZES_BYTES + Buffer.byteLength(key) + fields.length + data.length;
  return file.length > size;
}

/** Returns the state after all records of a file, or undefined if they are corrupt. The data is not copied. */
export function decodeRecords(file: Buffer, header: Header): Map<string, Entry> | undefined {
  const bytes = file.subarray(HEADER_BYTES, HEADER_BYTES + header.length), entries = new Map<string, Entry>();
  if (!sha256(bytes).equals(header.digest)) return undefined;
  for (let at = 0; at < bytes.length;) {
    const fieldsAt = at + SIZES_BYTES + bytes.readUInt32BE(at), dataAt = fieldsAt + bytes.readUInt32BE(at + 4);
    const key = bytes.toString("utf8", at + SIZES_BYTES, fieldsAt);
    at = dataAt + bytes.readUInt32BE(at + 8);
    if (fieldsAt === dataAt) entries.delete(key);
    else entries.set(key, { data: bytes.subarray(dataAt, at), fields: bytes.toString("latin1", fieldsAt, dataAt) });
  }
  return entries;
}
