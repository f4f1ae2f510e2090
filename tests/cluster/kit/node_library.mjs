// What the programs node_*.mjs share. node_library.py starts them.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { isMainThread, workerData } from "node:worker_threads";

export const library = await import(process.env.CHANGEAGENT_NODE);
export const settings = JSON.parse(process.env.SETTINGS);
export { sleep };

/** Runs the command line as the operator, and returns its JSON output. */
export function command(...words) {
  const credentials = settings.operator ? ["--credentials", settings.operator] : [];
  const output = execFileSync(settings.command, [...words, "--endpoints", settings.api, ...credentials, "-o", "json"], { encoding: "utf8" });
  return output.length > 0 ? JSON.parse(output) : undefined;
}

/** The position that the cluster has for a consumer, or undefined. The command line would derive one, so this asks as a
 * follower does. Another process does that, to leave the event loop of this one as it is. */
export function storedPosition(name) {
  const program = `
    const { Client } = await import(process.env.CHANGEAGENT_NODE), { api, operator } = JSON.parse(process.env.SETTINGS);
    const { Request } = await import(new URL("engine.js", import.meta.resolve(process.env.CHANGEAGENT_NODE)));
    const client = new Client(api, { credentials: operator }), request = new Request("consumers", { name: process.argv[1] });
    request.done = (_, reply) => client.close().then(() => console.log(String(reply.consumers[0]?.position ?? null)));
    client.engine.start(request, Math.floor(performance.now()));
    client.work();`;
  const output = execFileSync(process.execPath, ["--input-type=module", "-e", program, name], { encoding: "utf8" });
  return JSON.parse(output) ?? undefined;
}

/** Tries at least 10 times, because `isReached` may block the event loop, and with it the library, for all of `ms`. */
export async function waitFor(what, isReached, ms = settings.patience_ms) {
  for (let end = performance.now() + ms, tries = 1; !(await isReached()); tries++, await sleep(50))
    if (performance.now() > end && tries >= 10) throw new Error(`timed out waiting for ${what}`);
}

/** Writes `count` changes with one tag, and returns their ids. */
export async function write(client, tag, count) {
  const { id } = await client.putMany(Array.from({ length: count }, () => ({ data: "x", tags: [tag] })));
  return Array.from({ length: count }, (_, offset) => id + offset);
}

/** Writes 10 changes with the tag filler, trims all before them, and returns the first id that is retained. */
export async function trim(client) {
  const [firstId] = await write(client, "filler", 10);
  command("cluster", "config", "set", "retention.min_records=10");
  await waitFor("a trim", async () => (await client.status()).firstId === firstId);
  return firstId;
}

/** A handler that does not let the event loop run. */
export function block(ms) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Runs another function of this program in a child process, and returns [exit code, signal]. */
export function inChild(name, ...words) {
  return once(spawn(process.execPath, [process.argv[1], name, ...words], { stdio: ["ignore", "ignore", "inherit"] }), "exit");
}

/** Runs the function that the arguments name. The process must then exit by itself. */
export async function main(functions) {
  const [name, ...words] = isMainThread ? process.argv.slice(2) : workerData;
  if (!isMainThread) return functions[name](...words);
  setTimeout(() => {
    console.log("timed out");
    process.exit(1);
  }, settings.limit_ms ?? 2 * settings.patience_ms).unref();
  await functions[name](...words);
  return console.log("passed");
}
