/** The nodes that a client knows: those that the program named, and those that other nodes name in a hello. Pure. */

export const NODES_MAX = 64;
const ENDPOINT = /^(tcp:\/\/(\[[0-9A-Fa-f:.%\w]+\]|[^\s:/,]+):([0-9]{1,5})|ipc:\/\/\S{1,107})$/;

/** An endpoint. It is used after it has replied to a hello, until it leaves a request without reply. */
export class Node {
  state: "unknown" | "answers" | "foreign" = "unknown";
  helloDueMs = 0;
  /** Whether it has a connection now. */
  up = false;
  /** False while its host name has no address. */
  isResolved = true;
  stream = "";
  /** Of its hellos in a row. */
  denials = 0;
  knowsBatch = false;

  constructor(readonly endpoint: string) {}
}

export function isEndpoint(text: unknown): text is string {
  const match = typeof text === "string" ? ENDPOINT.exec(text) : null;
  return match !== null && (!match[3] || (Number(match[3]) > 0 && Number(match[3]) < 65536));
}

/** Those that are not known yet, while there is room. */
export function addNodes(nodes: Node[], endpoints: readonly unknown[]): void {
  for (const endpoint of endpoints) {
    const isNew = isEndpoint(endpoint) && nodes.every((node) => node.endpoint !== endpoint);
    if (isNew && nodes.length < NODES_MAX) nodes.push(new Node(endpoint));
  }
}

function hostOf(endpoint: string): string {
  return endpoint.slice(0, endpoint.lastIndexOf(":"));
}

/** A stream on all addresses of its host, or on the host of `endpoint`, is at the `address` that we are connected to. */
export function resolveStream(stream: string, endpoint: string, address: string): string {
  const host = hostOf(stream), isTcp = address.startsWith("tcp://");
  if (!["tcp://*", "tcp://0.0.0.0", "tcp://[::]"].includes(host) && !(isTcp && host === hostOf(endpoint))) return stream;
  return (isTcp ? hostOf(address) : "tcp://127.0.0.1") + stream.slice(host.length);
}
