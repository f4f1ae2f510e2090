/** Names temporary files, and removes the temporary files that a crash has left behind. */
import { randomBytes } from "node:crypto";
import { readdir, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

/** A temporary file that has not been modified for this long is no longer in use. */
const ABANDONED_MS = 3600000;

export function temporaryPath(base: string): string {
  return `${base}.${randomBytes(8).toString("hex")}.tmp`;
}

/** Removes old files with a name from temporaryPath(base). Errors are ignored. */
export async function removeAbandoned(base: string, ageMs = ABANDONED_MS): Promise<void> {
  const directory = dirname(base), own = basename(base);
  for (const name of await readdir(directory).catch(() => [])) {
    if (!name.startsWith(own) || !/^\.[0-9a-f]{16}\.tmp$/.test(name.slice(own.length))) continue;
    const path = join(directory, name);
    await stat(path).then(({ mtimeMs }) => (mtimeMs < Date.now() - ageMs ? rm(path) : undefined)).catch(() => {});
  }
}
