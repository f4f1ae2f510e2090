/** Resolves host names, so that libzmq is given only numeric addresses. Given a name, libzmq would try just one of its
 * addresses, in one address family. It also rejects some valid names. */
import { lookup } from "node:dns/promises";
import { connect, isIP } from "node:net";

const GREETING_MS = 3000;
/** A ZMTP greeting begins with ten bytes, of which the first and the last are fixed. */
const SIGNATURE_SIZE = 10;

function split(endpoint: string): { host: string; port: number } {
  const at = endpoint.lastIndexOf(":");
  return { host: endpoint.slice("tcp://".length, at).replace(/^\[|\]$/g, ""), port: Number(endpoint.slice(at + 1)) };
}

export function hasName(endpoint: string): boolean {
  return endpoint.startsWith("tcp://") && isIP(split(endpoint).host) === 0;
}

function reasonOf({ code }: NodeJS.ErrnoException): string {
  if (code === "ENOTFOUND") return "unknown host";
  return `unknown host (${code === "EAI_AGAIN" ? "the name server failed or did not reply" : code})`;
}

/** Returns one numeric endpoint for each address of the host, IPv4 first. If the lookup fails, `failure` says why. */
export async function resolve(endpoint: string): Promise<{ addresses: string[]; failure: string }> {
  if (!hasName(endpoint)) return { addresses: [endpoint], failure: "" };
  const { host, port } = split(endpoint);
  try {
    const found = (await lookup(host, { all: true })).sort((a, b) => a.family - b.family);
    return { addresses: found.map(({ address, family }) => `tcp://${family === 6 ? `[${address}]` : address}:${port}`), failure: "" };
  } catch (error) {
    return { addresses: [], failure: reasonOf(error as NodeJS.ErrnoException) };
  }
}

/** Returns true if the endpoint sends a ZeroMQ greeting. A TCP forwarder whose node is down accepts the connection, but
 * sends no greeting. */
export function isGreeted(endpoint: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(endpoint.startsWith("ipc://") ? { path: endpoint.slice("ipc://".length) } : split(endpoint));
    let received = Buffer.alloc(0);
    socket.unref().setTimeout(GREETING_MS, () => socket.destroy());
    socket.on("error", () => socket.destroy());
    socket.on("close", () => resolve(received[0] === 0xff && received[SIGNATURE_SIZE - 1] === 0x7f));
    socket.on("data", (bytes: Buffer) => {
      received = Buffer.concat([received, bytes]);
      if (received.length >= SIGNATURE_SIZE) socket.destroy();
    });
  });
}
