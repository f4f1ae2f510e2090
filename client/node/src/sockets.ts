/** The ZeroMQ sockets of a client: a connection to each node, and a SUB for each follower. */
import { Subscriber } from "zeromq";
import { hasName, resolve } from "./addresses.js";
import { inBatches } from "./batches.js";
import { Connection, socketOptions } from "./connection.js";
import type { CredentialsFile, Keys } from "./credentials.js";
import type { Engine } from "./engine.js";
import { Refused } from "./errors.js";
import type { Stream } from "./follow.js";
import { Node, resolveStream } from "./nodes.js";
import { Reader } from "./reader.js";

const BUFFERED_MAX = 1000;
/** After this many consecutive failed handshakes for each of the cluster's public keys, we assume that a node rejects
 * this client. */
const FAILURES_MAX = 14;
/** How long the first port is tried. This doubles four times. */
const PORT_MS = 100;

export function nowMs(): number {
  return Math.floor(performance.now());
}

/** A subscription to the live stream of one node at a time. It stops reading from the socket when BUFFERED_MAX messages
 * are buffered. A silent node is detected in rules.ts. ZMTP heartbeats are off: if a connection closes while the socket
 * is not being read, libzmq aborts the process at the next heartbeat. */
export class Subscription implements Stream {
  /** Called when there may be something to receive. */
  wake: () => void = () => {};
  #socket: Subscriber | undefined;
  #messages: Buffer[][] = [];
  #resume: () => void = () => {};
  #opened = 0;

  constructor(private readonly sockets: Sockets) {}

  /** Subscribes to a node's stream. If that fails, the stream stays silent, so the follower reads pages instead, and
   * later subscribes again. */
  open(slot: number, topics: readonly string[]): void {
    this.close();
    this.#open(slot, topics).catch((error: Error) => this.sockets.engine.log("cannot open the stream:", error.message));
  }

  async #open(slot: number, topics: readonly string[]): Promise<void> {
    const socket = (this.#socket = new Subscriber(this.sockets.options(slot)));
    const endpoint = this.sockets.stream(slot), { addresses, failure } = await resolve(endpoint);
    const address = addresses[this.#opened++ % addresses.length];
    if (socket.closed) return;
    if (address === undefined) throw new Error(`cannot resolve the host of ${endpoint}: ${failure}`);
    socket.ipv6 = address.includes("[");
    socket.subscribe(...topics);
    socket.connect(address);
    await this.#read(socket, new Reader(socket));
  }

  async #read(socket: Subscriber, reader: Reader): Promise<void> {
    while (!socket.closed) {
      try {
        const frames = await reader.receive();
        if (socket !== this.#socket) return;
        this.#messages.push(frames);
      } catch {
        return; // the socket was closed
      }
      this.wake();
      if (this.#messages.length >= BUFFERED_MAX) await new Promise<void>((resolve) => (this.#resume = resolve));
    }
  }

  receive(): readonly Buffer[] | undefined {
    const message = this.#messages.shift();
    if (this.#messages.length === 0) this.#resume();
    return message;
  }

  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
    this.#messages = [];
    this.#resume();
  }
}

/** Owns the connections to all nodes. `work` is called after a message has arrived or a connection has gone up or down.
 * The credentials file is reloaded when a node rejects our certificate, or has an unexpected public key. */
export class Sockets {
  /** One connection for each of engine.nodes, in the same order. An index into either array is called a slot. */
  #connections: Connection[] = [];
  #renews = false;
  #portTimer: NodeJS.Timeout | undefined;

  constructor(readonly engine: Engine, private keys: Keys | undefined, private readonly credentials: CredentialsFile | undefined,
    private readonly work: () => void) {
    engine.renew = () => (this.#renews = true);
    engine.hasKeys = keys !== undefined;
    const failure = this.#connectAll();
    if (failure === undefined) return;
    this.close();
    throw new Refused("E_SYSTEM", `cannot create a socket for ${failure}; ` +
      "share one client, close those that are no longer used, or raise the limit on open files");
  }

  // ---- connections ----

  /** Returns the options for another socket to the node in `slot`, with the server key that its connection uses. */
  options(slot: number) {
    return socketOptions(this.keys, this.#connections[slot]!.serverKey, this.engine.nodes[slot]!.link.isSlow(nowMs()));
  }

  /** Returns the endpoint of the live stream of the node in `slot`. */
  stream(slot: number): string {
    const { stream, endpoint } = this.engine.nodes[slot]!;
    return resolveStream(stream, endpoint, this.#connections[slot]!.address);
  }

  /** A client with keys and no endpoint alternates between ports 7603 and 7600 until one accepts it. It finishes a handshake.
   * When it has tried both, it stays at a port 7603 that rejects it, so that its calls fail with that reason. */
  seekPort(tried = 0): void {
    if (this.keys === undefined || this.engine.cluster || this.#connections[0]!.up) return;
    const { failures, isPromising } = this.#connections[0]!, stays = isPromising || (tried > 2 && tried % 2 === 1 && failures > 0);
    this.#portTimer = setTimeout(() => this.seekPort(stays ? tried : tried + 1), PORT_MS << Math.min(tried, 4));
    if (stays) return;
    this.engine.nodes[0] = new Node(`tcp://127.0.0.1:${tried % 2 === 0 ? 7603 : 7600}`);
    this.work();
  }

  #connect(slot: number): Connection {
    const { engine, work } = this, node = engine.nodes[slot]!;
    if (hasName(node.endpoint)) node.failure = "the name server has not replied yet";
    return new Connection(node.endpoint, this.keys, {
      receive: (body) => {
        engine.receive(slot, body, nowMs());
        work();
      },
      changed: () => {
        const connection = this.#connections[slot]!;
        if (!connection.up) {
          engine.lost(slot, nowMs()); // the next connection must begin with a hello
          connection.fitTimeLimits(node.link.isSlow(nowMs()));
        }
        work();
      },
      resolved: (failure) => {
        node.failure = failure;
        if (failure) engine.log("cannot resolve the host of", `${node.endpoint}: ${failure}`);
      },
      failed: () => this.#onFailure(this.#connections[slot]!),
      log: engine.log,
    });
  }

  /** Connects to new nodes, whether they were appended to the list or took over a slot. On failure, returns the
   * endpoint and the cause. */
  #connectAll(): string | undefined {
    for (const [slot, node] of this.engine.nodes.entries()) {
      const old = this.#connections[slot];
      if (old?.endpoint === node.endpoint) continue;
      try {
        this.#connections[slot] = this.#connect(slot);
      } catch (error) {
        return `${node.endpoint}: ${(error as Error).message}`;
      }
      old?.close();
      if (old) this.engine.lost(slot, nowMs());
    }
    return undefined;
  }

  /** Handles a failed handshake. After 2, 4, 8 and then every 16 failures, reloads the credentials file, which may have
   * new keys, and reopens the socket. While the cluster rotates its key, the file has two server keys and a node may
   * use either, so the new socket tries the other server key. */
  #onFailure(connection: Connection): void {
    const count = connection.failures;
    if (([2, 4, 8].includes(count) || count % 16 === 0) && !this.#readAgain()) {
      const other = this.keys?.serverKeys.find((key) => key !== connection.serverKey);
      connection.reopen(this.keys, other ?? connection.serverKey);
    }
    const most = FAILURES_MAX * (this.keys?.serverKeys.length ?? Infinity);
    if (this.#connections.every(({ failures }, slot) => failures >= most || this.engine.nodes[slot]!.isObsolete)) this.engine.denyAll();
  }

  /** Reloads the credentials file. Returns true if the client's key has changed, in which case all connections were
   * reopened. */
  #readAgain(): boolean {
    this.#renews = false;
    if (this.credentials === undefined) return false;
    try {
      const { keys, certificate } = this.credentials.read(), isSame = keys.publicKey === this.keys?.publicKey;
      this.engine.certificate = certificate;
      this.keys = keys;
      if (isSame) return false;
    } catch (error) {
      this.engine.log("credentials not read again:", (error as Error).message);
      return false;
    }
    for (const connection of this.#connections) {
      connection.failures = 0;
      connection.reopen(this.keys, this.keys.serverKeys[0]);
    }
    return true;
  }

  // ---- messages ----

  /** Handles timeouts, and sends the messages that are due. */
  step(): void {
    const now = nowMs();
    for (;;) {
      if (this.#renews) this.#readAgain();
      const failure = this.#connectAll(); // a hello reply may have listed new members
      if (failure) this.engine.log("cannot create a socket for", failure);
      this.#connections.forEach((connection, slot) => {
        if (this.engine.nodes[slot]!.link.isAbandoned) connection.reopen(this.keys, connection.serverKey);
      });
      this.#connections.forEach(({ up }, slot) => (this.engine.nodes[slot]!.up = up));
      const out = this.engine.step(now);
      if (out.length === 0) return;
      for (const [slot, body] of inBatches(out, this.engine.nodes)) this.#connections[slot]!.send(body);
    }
  }

  close(): void {
    clearTimeout(this.#portTimer);
    this.#connections.forEach((connection) => connection.close());
    this.#connections = [];
  }
}
