/** The ZeroMQ sockets of a client: a DEALER for each node, a SUB for each follower. */
import { Dealer, Subscriber } from "zeromq";
import { inBatches } from "./batches.js";
import { readCredentials, type Keys } from "./credentials.js";
import type { Engine } from "./engine.js";
import type { Stream } from "./follow.js";

const BUFFERED_MAX = 1000;
/** Handshakes in a row, for each key of the cluster: no passing problem any more, such as a node that is stopping. */
const FAILURES_MAX = 7;

export function nowMs(): number {
  return Math.floor(performance.now());
}

function options(endpoint: string, keys: Keys | undefined, serverKey: string | undefined) {
  const curve = keys && { curveServerKey: serverKey, curvePublicKey: keys.publicKey, curveSecretKey: keys.secretKey };
  return { linger: 0, reconnectInterval: 50, reconnectMaxInterval: 1000, ipv6: endpoint.includes("["), ...curve };
}

/** The live stream of one node at a time. It stops reading while many messages wait. Silence is noticed in rules.ts.
 * There are no heartbeats: if a connection ends while nothing is read, libzmq ends the process at the next one. */
export class Subscription implements Stream {
  /** Called when there may be something to receive. */
  wake: () => void = () => {};
  #socket: Subscriber | undefined;
  #messages: Buffer[][] = [];
  #resume: () => void = () => {};

  constructor(private readonly sockets: Sockets) {}

  open(slot: number, topics: readonly string[]): void {
    this.close();
    const endpoint = this.sockets.engine.nodes[slot]!.stream;
    const socket = (this.#socket = new Subscriber(this.sockets.options(endpoint, slot)));
    socket.subscribe(...topics);
    socket.connect(endpoint);
    void this.#read(socket);
  }

  async #read(socket: Subscriber): Promise<void> {
    while (!socket.closed) {
      try {
        const frames = await socket.receive();
        if (socket !== this.#socket) return;
        this.#messages.push(frames);
      } catch {
        return; // it was closed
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

/** To one node. `up` comes from its events: reading `dealer.writable` would take the signal of a reply that has just
 * arrived, and nobody would receive it. With keys, `failures` counts the handshakes in a row that failed: the node does not
 * know the key of this client, or has another one than `serverKey`. */
interface Connection {
  dealer: Dealer;
  serverKey: string | undefined;
  failures: number;
  up: boolean;
}

/** `work` is called soon after something has arrived or changed. `credentials` is a file, which is read again when a node
 * refuses its certificate, or has another key than we expect. */
export class Sockets {
  /** To the nodes of the engine, in their order. */
  #connections: Connection[] = [];
  #closed = false;
  #renews = false;

  constructor(readonly engine: Engine, private keys: Keys | undefined, private readonly credentials: string | undefined,
    private readonly work: () => void) {
    engine.renew = () => (this.#renews = true);
    this.#connectAll();
  }

  // ---- connections ----

  /** For a socket to this node: with the key that it has shown. */
  options(endpoint: string, slot: number) {
    return options(endpoint, this.keys, this.#connections[slot]!.serverKey);
  }

  #connect(slot: number, serverKey: string | undefined, failures: number): Connection {
    const { endpoint } = this.engine.nodes[slot]!;
    // It takes a message while it has a connection, and only then. Without a time-out, each send ends at once.
    const dealer = new Dealer({ ...options(endpoint, this.keys, serverKey), immediate: true, sendTimeout: 0,
      sendHighWaterMark: 0, receiveHighWaterMark: 0 });
    const connection = { dealer, serverKey, failures, up: false };
    void this.#watch(connection, slot);
    dealer.connect(endpoint);
    void this.#read(dealer, slot);
    return connection;
  }

  /** To the nodes that have no connection yet. */
  #connectAll(): void {
    for (let slot = this.#connections.length; slot < this.engine.nodes.length; slot++)
      this.#connections.push(this.#connect(slot, this.keys?.serverKeys[0], 0));
  }

  #connectAgain(slot: number, serverKey: string | undefined, failures = 0): void {
    this.#connections[slot]!.dealer.close();
    this.#connections[slot] = this.#connect(slot, serverKey, failures);
    this.engine.lost(slot, nowMs()); // the node must see a certificate again, before anything else
  }

  /** After 4, 8, 16 … of them, there may be another key in the file. While the cluster replaces its key, the file has both,
   * and each node shows one of them. */
  #onFailure(connection: Connection, slot: number, keys: Keys): void {
    const count = ++connection.failures;
    if (count >= 4 && (count & (count - 1)) === 0 && !this.#readAgain()) {
      const other = (this.keys ?? keys).serverKeys.find((key) => key !== connection.serverKey);
      if (other !== undefined) this.#connectAgain(slot, other, count);
    }
    const most = FAILURES_MAX * keys.serverKeys.length;
    if (this.#connections.every(({ failures }) => failures >= most)) this.engine.denyAll();
  }

  /** Until the event `end`, after the dealer was closed. If we closed the events first, libzmq could wait for ever. */
  async #watch(connection: Connection, slot: number): Promise<void> {
    const { dealer } = connection;
    try {
      for await (const event of dealer.events) {
        if (dealer.closed) continue;
        if (event.type === "handshake" || event.type === "disconnect") connection.up = event.type === "handshake";
        if (connection.up) connection.failures = 0;
        else if (this.keys && event.type.startsWith("handshake:error")) this.#onFailure(connection, slot, this.keys);
        this.work();
      }
    } catch {
      // It was closed.
    }
  }

  /** True: the file has another key of this client, and all connections were opened anew. */
  #readAgain(): boolean {
    this.#renews = false;
    if (this.credentials === undefined) return false;
    try {
      const { keys, certificate } = readCredentials(this.credentials), isSame = keys.publicKey === this.keys?.publicKey;
      this.engine.certificate = certificate;
      this.keys = keys;
      if (isSame) return false;
    } catch (error) {
      this.engine.log("credentials not read again:", (error as Error).message);
      return false;
    }
    this.#connections.forEach((_, slot) => this.#connectAgain(slot, this.keys?.serverKeys[0]));
    return true;
  }

  // ---- messages ----

  async #read(dealer: Dealer, slot: number): Promise<void> {
    while (!dealer.closed) {
      try {
        const frames = await dealer.receive();
        if (dealer.closed) return;
        this.engine.receive(slot, frames[frames.length - 1]!, nowMs());
      } catch {
        return; // it was closed
      }
      this.work();
    }
  }

  /** Handles timeouts, and sends. */
  step(): void {
    const now = nowMs();
    for (;;) {
      if (this.#renews) this.#readAgain();
      this.#connectAll(); // a node may have named others
      this.#connections.forEach(({ up }, slot) => (this.engine.nodes[slot]!.up = up));
      const out = this.engine.step(now);
      if (out.length === 0) return;
      for (const [slot, body] of inBatches(out, this.engine.nodes)) {
        const connection = this.#connections[slot]!;
        // Without the empty frame that REQ sends: a node needs none, and each frame costs as much as encoding the put.
        connection.dealer.send(body).catch(() => {
          if (this.#closed) return;
          connection.up = false;
          this.engine.lost(slot, nowMs()); // just now: the next step tries another node
          this.work();
        });
      }
    }
  }

  close(): void {
    this.#closed = true;
    this.#connections.forEach(({ dealer }) => dealer.close());
    this.#connections = [];
  }
}
