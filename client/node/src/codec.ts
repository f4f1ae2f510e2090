/** Encodes, parses and validates protocol values: put bodies, cursors and changes. Pure. */
import { UsageError } from "./errors.js";
import { encode, type Fields } from "./msgpack.js";
import type { Expect, NewChange } from "./types.js";

export const DATA_BYTES_MAX = 1 << 20, BODY_BYTES_MAX = 4 << 20, KEY_BYTES_MAX = 1024;
const CHANGES_MAX = 1024, TAGS_MAX = 64, TAG_BYTES_MAX = 256, CTYPE_BYTES_MAX = 128, HEADERS_BYTES_MAX = 16 << 10;
/** The maximum length of a change's tag list, including duplicates. */
const TAG_ITEMS_MAX = 256;
const NUMBER_MAX = (1n << 63n) - 1n;
const CURSOR = /^ca1\.([0-9a-f]{32})\.([0-9a-f]{16})\.([0-9]{1,16})\.([0-9a-f]{64})$/;
// eslint-disable-next-line no-control-regex -- it is there to find them
const CONTROL = /[\u0000-\u001f\u007f-\u009f]/;
/** The offset of the deadline in a put body: after the map header, the key "deadline" and the uint64 type byte. */
const DEADLINE_AT = 1 + 1 + 8 + 1;
export const NO_HASH = Buffer.alloc(32);

/** A parsed cursor, which identifies a position in the log. */
export interface Cursor {
  cluster: string;
  history: string;
  id: number;
  hash: Buffer;
}

/** Returns undefined if the text is not a valid cursor. */
export function parseCursor(text: string): Cursor | undefined {
  const match = CURSOR.exec(text);
  if (!match || !Number.isSafeInteger(Number(match[3]))) return undefined;
  return { cluster: match[1]!, history: match[2]!, id: Number(match[3]), hash: Buffer.from(match[4]!, "hex") };
}

export function printCursor(cursor: Cursor): string {
  return `ca1.${cursor.cluster}.${cursor.history}.${cursor.id}.${cursor.hash.toString("hex")}`;
}

/** Returns the cursor prefix ca1.CLUSTER.HISTORY, or an empty string if either part is unknown. */
export function positionOf(cluster: string, history: string): string {
  return cluster && history ? `ca1.${cluster}.${history}` : "";
}

/** Returns the prefix ca1.CLUSTER.HISTORY of a cursor. The ids of two cursors are comparable only if their prefixes are
 * equal. */
export function historyOf(cursor: string): string {
  return cursor.split(".", 3).join(".");
}

// ---- arguments ------------------------------------------------------------------------------------

function kindOf(value: unknown): string {
  return value === null ? "null" : Array.isArray(value) ? "an array" : typeof value;
}

/** Throws UsageError if `given` is not an object, or has a property that is not in `names`. */
export function checkNames(what: string, given: unknown, names: readonly string[]): void {
  if (typeof given !== "object" || given === null)
    throw new UsageError(`${what}: an object is expected, not ${kindOf(given)}; it can have ${names.join(", ")}`);
  const unknown = Object.keys(given).find((name) => !names.includes(name));
  if (unknown !== undefined) throw new UsageError(`${unknown}: ${what} has no such argument; it has ${names.join(", ")}`);
}

export function checkText(name: string, text: unknown, most: number): string {
  if (typeof text !== "string") throw new UsageError(`${name}: a string is expected, not ${kindOf(text)}`);
  const size = Buffer.byteLength(text);
  if (size > most) throw new UsageError(`${name}: ${size} bytes; the limit is ${most}`, "E_LIMIT");
  if (/[\ud800-\udfff]/u.test(text)) throw new UsageError(`${name}: the string has an unpaired surrogate, so it is not valid Unicode`);
  return text;
}

export function checkKey(name: string, key: unknown): string {
  if (key === "") throw new UsageError(`${name}: an empty string is not allowed here`);
  return checkText(name, key, KEY_BYTES_MAX);
}

export function checkNumber(name: string, number: unknown, most: number | bigint = Number.MAX_SAFE_INTEGER): number {
  if (!Number.isSafeInteger(number)) throw new UsageError(`${name}: an integer up to 2^53 is expected, not ${String(number)}`);
  if ((number as number) < 0 || (number as number) > most) throw new UsageError(`${name}: ${number} is not from 0 to ${most}`);
  return number as number;
}

/** Validates and returns the tags. With `paths`, a star is allowed only in a pattern of the form PATH/*. */
export function checkTags(name: string, tags: unknown, paths: boolean): string[] {
  if (!Array.isArray(tags)) throw new UsageError(`${name}: an array of strings is expected, not ${kindOf(tags)}`);
  if (tags.length > TAGS_MAX) throw new UsageError(`${name}: ${tags.length} tags; the limit is ${TAGS_MAX}`, "E_LIMIT");
  for (const tag of tags) {
    if (!checkText(name, tag, TAG_BYTES_MAX)) throw new UsageError(`${name}: a tag must have at least one byte`);
    if (CONTROL.test(tag)) throw new UsageError(`${name}: ${JSON.stringify(tag)} has a control character`);
    if (paths && tag.includes("*") && !/^[^*]+\/\*$/.test(tag))
      throw new UsageError(`${name}: ${JSON.stringify(tag)}: a star is allowed only at the end of PATH/*`);
  }
  return tags;
}

// ---- the body of a put ----------------------------------------------------------------------------

const CHANGE_NAMES = ["data", "key", "tags", "type", "ctype", "headers", "delete", "ttl"];
const TTL_HEADER = "changeagent-ttl", TTL_MAX_MS = 315360000 * 1000;
/** A put with a TTL declares that it needs this feature level. The field is part of the body that a retry is compared
 * with, so every library must send it. */
const TTL_FEATURE_LEVEL = 4;

function checkType(type: unknown): number | bigint {
  if (typeof type !== "bigint") return checkNumber("type", type);
  if (type < 0n || type > NUMBER_MAX) throw new UsageError(`type: ${type} is not from 0 to ${NUMBER_MAX}`);
  return type;
}

function encodeHeaders(headers: unknown): Fields {
  if (typeof headers !== "object" || headers === null) throw new UsageError("headers: an object of strings is expected");
  for (const [name, value] of Object.entries(headers)) {
    checkText("headers", name, HEADERS_BYTES_MAX);
    checkText("headers", value, HEADERS_BYTES_MAX);
  }
  if (encode(headers).length > HEADERS_BYTES_MAX) throw new UsageError(`headers: over ${HEADERS_BYTES_MAX} bytes`, "E_LIMIT");
  return headers;
}

/** Returns the headers of the change, including the one for its TTL. */
function headersOf({ headers, ttl, key, delete: deletes }: NewChange): Fields | undefined {
  if (ttl === undefined) return headers;
  if (typeof ttl !== "number" || !(ttl >= 1000 && ttl <= TTL_MAX_MS))
    throw new UsageError(`ttl: ${String(ttl)} is not from 1000 to ${TTL_MAX_MS} ms (one second to ten years)`);
  if (!key || deletes) throw new UsageError("ttl: only a change that writes a key can have a TTL");
  return { ...encodeHeaders(headers ?? {}), [TTL_HEADER]: String(Math.ceil(ttl / 1000)) };
}

function hasTtl(changes: readonly NewChange[]): boolean {
  return changes.some((change) => change?.ttl !== undefined);
}

/** Removes duplicates from a list that exceeds TAGS_MAX, because a repeated tag counts only once. */
function withoutExcess(tags: unknown): unknown {
  return Array.isArray(tags) && tags.length > TAGS_MAX && tags.length <= TAG_ITEMS_MAX ? [...new Set(tags)] : tags;
}

function changeFields(change: NewChange): Fields {
  checkNames("a change", change, CHANGE_NAMES);
  const data = typeof change.data === "string" ? Buffer.from(change.data) : (change.data ?? new Uint8Array(0));
  if (!(data instanceof Uint8Array)) throw new UsageError(`data: bytes or a string is expected, not ${kindOf(data)}`);
  const fields: Fields = { type: checkType(change.type ?? 0), tags: checkTags("tags", withoutExcess(change.tags ?? []), false) };
  if (change.key !== undefined) fields.key = checkText("key", change.key, KEY_BYTES_MAX);
  if (change.delete) {
    if (change.key === undefined) throw new UsageError("delete: requires a key");
    fields.delete = true;
  }
  const headers = headersOf(change);
  if (headers && Object.keys(headers).length > 0) fields.headers = encodeHeaders(headers);
  if (change.ctype) fields.ctype = checkText("ctype", change.ctype, CTYPE_BYTES_MAX);
  if (data.length > DATA_BYTES_MAX) throw new UsageError(`data: ${data.length} bytes; the limit is ${DATA_BYTES_MAX}`, "E_LIMIT");
  fields.data = data;
  return fields;
}

function expectedPosition(one: Expect): Fields {
  if (!("cursor" in one)) return { id: checkNumber("expect", one.id) };
  const cursor = typeof one.cursor === "string" ? parseCursor(one.cursor) : undefined;
  if (cursor === undefined || "id" in one) throw new UsageError("expect: give either an id or a valid cursor");
  return { id: cursor.id, history: cursor.history };
}

function expectFields(one: Expect): Fields {
  checkNames("expect", one, ["key", "tag", "prefix", "id", "cursor"]);
  if (["key", "tag", "prefix"].filter((name) => name in one).length !== 1)
    throw new UsageError("expect: each condition must have either a key, a tag or a prefix");
  const position = expectedPosition(one);
  if ("prefix" in one) return { prefix: checkKey("expect", one.prefix), ...position };
  if ("key" in one) return { key: checkText("expect", one.key, KEY_BYTES_MAX), ...position };
  return { tag: checkTags("expect", [one.tag], false)[0], ...position };
}

/** Encodes the body of a put. The bytes are the same as in the client libraries for other languages, so that any
 * library can retry a write that another library began. A deadline is filled in later, by setDeadline. */
export function encodeBody(changes: readonly NewChange[], expect: readonly Expect[] = [], deadline = false): Buffer {
  if (!Array.isArray(changes) || changes.length < 1 || changes.length > CHANGES_MAX)
    throw new UsageError(`changes: a put must have 1 to ${CHANGES_MAX} of them`, "E_LIMIT");
  if (expect.length > 1024) throw new UsageError(`expect: ${expect.length} conditions; the limit is 1024`, "E_LIMIT");
  const fields: Fields = {};
  if (deadline) fields.deadline = (1n << 64n) - 1n;
  if (expect.length > 0) fields.expect = expect.map(expectFields);
  if (hasTtl(changes)) fields.feature_level = TTL_FEATURE_LEVEL;
  fields.changes = changes.map(changeFields);
  const body = encode(fields);
  if (body.length > BODY_BYTES_MAX)
    throw new UsageError(`changes: the put has ${body.length} bytes; the limit is ${BODY_BYTES_MAX}`, "E_LIMIT");
  return body;
}

export function setDeadline(body: Buffer, logTime: bigint): Buffer {
  const copy = Buffer.from(body);
  copy.writeBigUInt64BE(logTime, DEADLINE_AT);
  return copy;
}
