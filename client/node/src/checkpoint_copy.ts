/** Downloads the file of a checkpoint into a temporary file, and verifies it. A download that breaks off is resumed. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { constants } from "node:fs";
import { open, readFile, rm, type FileHandle } from "node:fs/promises";
import { get as getHttp, type IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import { join } from "node:path";
import { addAbortSignal } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Refused } from "./errors.js";
import { BODY_MAX, S3Read, describeError, isTrusted } from "./s3.js";
import { ProcessFailed, runCredentialProcess } from "./s3_process.js";
import { removeAbandoned, temporaryPath } from "./temporary.js";

const FAILURES_MAX = 3, RESTARTS_MAX = 3, REDIRECTS_MAX = 5, PAUSE_MS = 500, CONNECT_MS = 10000, CHUNK_BYTES = 256 << 10;

/** A checkpoint as the cluster lists it. */
export interface Listed {
  scope: string;
  url: string;
  cursor: string;
  bytes: number;
  sha256: Buffer;
  usable?: boolean;
}

/** This checkpoint cannot be used, but another one or a later attempt may work. */
export class Unusable extends Error {
  constructor(readonly kind: "corrupt" | "missing" | "unreachable" | "version", reason: string) {
    super(reason);
  }
}

/** Throws the error for a local copy that cannot be written. This error ends the follower. */
function failLocally(error: Error): never {
  throw new Refused(["ENOSPC", "EDQUOT"].includes((error as NodeJS.ErrnoException).code ?? "") ? "E_NOSPACE" : "E_IO",
    `cannot copy the checkpoint: ${error.message}; set TMPDIR to a writable directory with enough space (the default is /var/tmp)`);
}

/** The server replied with an error. */
class StatusError extends Error {
  constructor(readonly status: number, reason: string) {
    super(reason);
  }
}

/** Returns the CA certificates in AWS_CA_BUNDLE if isTrusted() accepts the server at `address`. A result of undefined
 * selects the default CA certificates. */
async function readAuthorities(address: string): Promise<Buffer | undefined> {
  const bundle = process.env.AWS_CA_BUNDLE;
  return bundle && isTrusted(address, process.env) ? readFile(bundle).catch(() => undefined) : undefined;
}

/** Sends a GET request. It fails if the server is silent for `silenceMs`, even in the middle of the body. */
async function send(url: URL, options: RequestOptions, silenceMs: number, signal: AbortSignal): Promise<IncomingMessage> {
  // getHttp rejects every protocol except http.
  const get = url.protocol === "https:" ? (await import("node:https")).get : getHttp;
  const sent = get(url, { ...options, signal, agent: false, timeout: Math.min(CONNECT_MS, silenceMs) }).setTimeout(silenceMs);
  let body: IncomingMessage | undefined = undefined;
  sent.on("timeout", () => (body ?? sent).destroy(new Error("the server is not sending data"))).on("error", () => {});
  [body] = (await once(sent, "response")) as [IncomingMessage];
  return body;
}

/** Returns the beginning of the body, and closes the connection. */
async function readError(body: IncomingMessage): Promise<string> {
  let text = "";
  try {
    for await (const chunk of body.setEncoding("latin1")) if ((text += chunk).length >= BODY_MAX) break;
  } catch {
    // The status is reported even if the body breaks off.
  }
  return text.slice(0, BODY_MAX);
}

/** Follows redirects, and repeats the request with an S3 signature if the server requires it. Throws StatusError or
 * ProcessFailed. */
async function request(address: string, offset: number, silenceMs: number, signal: AbortSignal): Promise<IncomingMessage> {
  const read = new S3Read(address, process.env), range: Record<string, string> = offset > 0 ? { range: `bytes=${offset}-` } : {};
  const ca = await readAuthorities(address);
  for (let redirects = 0; ;) {
    const headers = { ...range, ...read.headers(new Date()) };
    const body = await send(read.url, { headers, ca }, silenceMs, signal), status = body.statusCode!;
    if (status < 300 || status === 416) return body;
    if ([301, 302, 303, 307, 308].includes(status) && body.headers.location) {
      body.destroy();
      if (redirects++ === REDIRECTS_MAX) throw new Error("too many redirects");
      read.redirect(body.headers.location);
      continue;
    }
    const text = await readError(body);
    if (!read.retry(status, text)) throw new StatusError(status, describeError(status, text, read.advice));
    if (read.command) read.setKeys(await runCredentialProcess(read.command, signal));
  }
}

export class CheckpointCopy {
  /** Whether the last call of fetch() has received anything. */
  hasGrown = false;
  #size = 0;
  #hash = createHash("sha256");
  #restarts = 0;

  private constructor(readonly listed: Listed, readonly path: string, private readonly handle: FileHandle) {}

  static async open(listed: Listed): Promise<CheckpointCopy> {
    const base = join(process.env.TMPDIR || (process.platform === "win32" ? process.env.TEMP! : "/var/tmp"), "changeagent-checkpoint");
    const path = temporaryPath(base);
    await removeAbandoned(base);
    return new CheckpointCopy(listed, path, await open(path, "wx", 0o600).catch(failLocally));
  }

  /** Downloads the rest of the file, and verifies it. Throws Unusable if the source is unavailable or corrupt, and
   * Refused if the copy cannot be written. */
  async fetch(silenceMs: number, signal: AbortSignal): Promise<void> {
    this.hasGrown = false;
    this.#restarts = 0;
    // Update the modification time, so that removeAbandoned() does not delete the file.
    await this.handle.utimes(new Date(), new Date()).catch(failLocally);
    try {
      await (this.listed.url.startsWith("file://") ? this.#copyFile(signal) : this.#download(silenceMs, signal));
    } catch (error) {
      if (error instanceof Unusable || error instanceof Refused) throw error;
      throw new Unusable((error as NodeJS.ErrnoException).code === "ENOENT" ? "missing" : "unreachable", (error as Error).message);
    }
    if (!this.#hash.digest().equals(this.listed.sha256)) throw new Unusable("corrupt", "the file does not have the SHA-256 that was listed");
  }

  /** Appends `source` to the copy, up to the checkpoint's listed size. Any further bytes are ignored. */
  async #append(source: AsyncIterable<Buffer>): Promise<void> {
    for await (const received of source) {
      const chunk = received.subarray(0, this.listed.bytes - this.#size);
      for (let done = 0; done < chunk.length;)
        done += (await this.handle.write(chunk, done, chunk.length - done, this.#size + done).catch(failLocally)).bytesWritten;
      this.#hash.update(chunk);
      this.#size += chunk.length;
      this.hasGrown = true;
      if (this.#size === this.listed.bytes) return;
    }
    throw new Error("the store sent less than the size that was listed");
  }

  async #copyFile(signal: AbortSignal): Promise<void> {
    const source = await open(fileURLToPath(this.listed.url), constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      const stat = await source.stat();
      if (!stat.isFile() || stat.size !== this.listed.bytes) throw new Unusable("corrupt", "the file does not have the size that was listed");
      await this.#append(addAbortSignal(signal, source.createReadStream({ start: this.#size, highWaterMark: CHUNK_BYTES, autoClose: false })));
    } finally {
      await source.close();
    }
  }

  /** Downloads the rest of the file. After a connection that delivered some bytes, it reconnects without a pause. */
  async #download(silenceMs: number, signal: AbortSignal): Promise<void> {
    for (let failures = 0; this.#size < this.listed.bytes;) {
      const before = this.#size, began = performance.now();
      try {
        await this.#receive(await request(this.listed.url, this.#size, silenceMs, signal));
      } catch (error) {
        if (error instanceof Unusable || error instanceof Refused || error instanceof ProcessFailed || signal.aborted) throw error;
        if (error instanceof StatusError && [404, 410].includes(error.status)) throw new Unusable("missing", error.message);
        if (error instanceof StatusError && [400, 401, 403].includes(error.status)) throw error;
        failures = this.#size === before ? failures + 1 : 0;
        if (failures > FAILURES_MAX || (failures > 0 && performance.now() - began >= silenceMs)) throw error;
        if (failures > 1) await sleep(PAUSE_MS, undefined, { signal });
      }
    }
  }

  async #receive(body: IncomingMessage): Promise<void> {
    const status = body.statusCode!, resumes = status === 206 && body.headers["content-range"]?.startsWith(`bytes ${this.#size}-`);
    try {
      if (this.#size > 0 && !resumes && [200, 206, 416].includes(status)) this.#restart();
      if (status !== 200 && !resumes) throw new Error(`the server answered with status ${status}`);
      await this.#append(body);
    } finally {
      body.destroy();
    }
  }

  #restart(): void {
    if (++this.#restarts > RESTARTS_MAX) throw new Unusable("unreachable", "the download was interrupted, and the server cannot resume it");
    this.#size = 0;
    this.#hash = createHash("sha256");
  }

  /** Removes the file. A database that has it open can still read it. */
  async close(): Promise<void> {
    await this.handle.close();
    await rm(this.path, { force: true }).catch(() => {});
  }
}
