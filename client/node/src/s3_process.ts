/** Gets credentials from the credential_process of an AWS profile. Error messages never include the command's output,
 * because it may contain secrets. */
import { spawn, type ChildProcess } from "node:child_process";

const LIMIT_MS = 30000, DRAIN_MS = 100, COMMAND_MAX = 4096, OUTPUT_MAX = 32768;
const QUOTED = /"((?:[^"\\]|\\.)*)"|'([^']*)'|\\(.)/g;
const WORD = new RegExp(`(?:${QUOTED.source}|[^ \\t"'\\\\])+`, "g");
const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ]([\d:]+)(?:[.,]\d+)?)? *(?:Z|UTC|GMT|([+-]\d\d):?(\d\d)?)?$/i;

export class ProcessFailed extends Error {
  constructor(what: string) {
    super(`credential_process ${what}`);
  }
}

/** Splits a command into words by the quoting rules of a shell, without any expansion. */
function split(command: string): string[] {
  if (Buffer.byteLength(command) > COMMAND_MAX || command.replace(WORD, "").trim())
    throw new ProcessFailed("must be a command of at most 4096 bytes with matching quotes");
  const unquote = (_: string, double?: string, single?: string, escaped?: string): string =>
    double?.replace(/\\(["\\])/g, "$1") ?? single ?? escaped!;
  return command.match(WORD)!.map((word) => word.replace(QUOTED, unquote));
}

/** Starts the command. spawn() throws some errors, which are handled here. It emits other errors as events, which
 * collect() handles. */
function start([program, ...words]: string[]): ChildProcess {
  try {
    return spawn(program!, words, { stdio: ["ignore", "pipe", "ignore"], detached: true, windowsHide: true });
  } catch (error) {
    throw new ProcessFailed(`cannot be started: ${(error as NodeJS.ErrnoException).code}`);
  }
}

async function collect(child: ChildProcess, signal: AbortSignal): Promise<string> {
  let output = Buffer.alloc(0), timer: NodeJS.Timeout | undefined, cancel = (): void => {};
  try {
    return await new Promise((resolve, reject) => {
      const fail = (what: string): void => reject(new ProcessFailed(what));
      cancel = () => fail("was cancelled");
      signal.addEventListener("abort", cancel);
      timer = setTimeout(fail, LIMIT_MS, "did not finish within 30 s");
      child.on("error", (error: NodeJS.ErrnoException) => fail(`cannot be started: ${error.code}`));
      // Close the pipe shortly after the command exits, because a background job that it started may keep the pipe
      // open. setImmediate() lets a busy event loop read the remaining output first.
      child.on("exit", () => setTimeout(() => setImmediate(() => child.stdout?.destroy()), DRAIN_MS).unref());
      child.on("close", (status) => status === 0 ? resolve(output.toString()) : fail("failed; run it as the same user to see its error"));
      child.stdout?.on("error", reject).on("data", (chunk: Buffer) => {
        output = Buffer.concat([output, chunk]);
        if (output.length > OUTPUT_MAX) fail("printed more than 32 KiB");
      });
    });
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", cancel);
    child.stdout?.destroy();
    if (child.pid && child.exitCode === null && child.signalCode === null)
      process.kill(process.platform === "win32" ? child.pid : -child.pid, "SIGKILL");
  }
}

/** Returns true if `text` is a valid time in the future. A time without a zone is taken as UTC. */
function isFuture(text: string): boolean {
  const [, day, clock = "00:00", hours = "+00", minutes = "00"] = TIME.exec(text) ?? [];
  return day !== undefined && Date.parse(`${day}T${clock}${hours}:${minutes}`) > Date.now();
}

function parse(output: string): Record<string, string> {
  let fields: Record<string, unknown> = {};
  try {
    fields = { ...JSON.parse(output.trim()) as object };
  } catch {
    // Discard the parser's error, because it quotes the output. The check below reports the failure.
  }
  const values = ["AccessKeyId", "SecretAccessKey", "SessionToken", "Expiration"].map((name) => fields[name] ?? "");
  const [keyId, secret, token = "", expiration] = values as string[];
  if (fields.Version !== 1 || !keyId || !secret || !values.every((value) => typeof value === "string" && /^[ -~]{0,8192}$/.test(value)))
    throw new ProcessFailed("must print JSON with Version 1, AccessKeyId and SecretAccessKey");
  if (expiration && !isFuture(expiration)) throw new ProcessFailed("printed an Expiration that is not an RFC 3339 time in the future");
  return { AWS_ACCESS_KEY_ID: keyId, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token };
}

/** Returns the credentials under the names of their environment variables. Throws ProcessFailed. */
export async function runCredentialProcess(command: string, signal: AbortSignal): Promise<Record<string, string>> {
  signal.throwIfAborted();
  return parse(await collect(start(split(command)), signal));
}
