/** The connection to one node, for requests.
 *
 * libzmq reconnects by itself, but does not tell why a handshake fails, and gives up after a protocol error. So while
 * the connection is down, a plain TCP connection checks whether a server sends a ZeroMQ greeting at any address of the
 * endpoint. */
import { Dealer, context } from "zeromq";
import { hasName, isGreeted, resolve } from "./addresses.js";
import type { Keys } from "./credentials.js";
import { IS_POLLED, Reader } from "./reader.js";

const PROBE_MS = 250, PROBE_MAX_MS = 1000, END_EVENT_MS = 1000;
/** These TCP timeouts detect a host that has vanished. Such a host sends no reset, and with the defaults TCP would wait
 * for minutes. The keepalive times are seconds. */
const TIMEOUTS = { connectTimeout: 3000, tcpMaxRetransmitTimeout: 5000, tcpKeepalive: 1, tcpKeepaliveIdle: 30, tcpKeepaliveInterval: 5 };
const SLOW_TIMEOUTS = { ...TIMEOUTS, tcpMaxRetransmitTimeout: 30000 };
/** After a probe (the plain TCP check described above) has found a server, the next probe waits at least this many
 * times the probe's duration. The pause gives libzmq time to finish its handshake: a handshake takes five round trips,
 * and a probe up to two. */
const PROBE_PAUSES = 3;

// Raise the socket limit. The default of 1023 allows only 341 connections, since each connection needs two extra
// sockets for monitoring events.
context.maxSockets = context.maxSocketsLimit;

export function socketOptions(keys: Keys | undefined, serverKey: string | undefined, isSlow: boolean) {
  const curve = keys && { curveServerKey: serverKey, curvePublicKey: keys.publicKey, curveSecretKey: keys.secretKey };
  return { linger: 0, reconnectInterval: 50, reconnectMaxInterval: 1000, ...(isSlow ? SLOW_TIMEOUTS : TIMEOUTS), ...curve };
}

export interface ConnectionOwner {
  receive(body: Buffer): void;
  /** Called when the connection has gone up or down. */
  changed(): void;
  /** A lookup of the host name has ended; `failure` is empty if it found an address. */
  resolved(failure: string): void;
  /** Called when a server sends a ZeroMQ greeting but the handshake has not succeeded, after `failures` was
   * incremented. */
  failed(): void;
  log(event: string, about: string): void;
}

export class Connection {
  up = false;
  /** The number of consecutive probes that found a server while the connection was down. */
  failures = 0;
  /** The endpoint with a numeric address; empty until the host name is resolved. */
  address = "";
  serverKey: string | undefined;
  /** TCP has connected, and no handshake has failed. */
  isPromising: boolean | undefined;
  #keys: Keys | undefined;
  #dealer: Dealer | undefined;
  #events: Dealer["events"] | undefined;
  #reader: Reader | undefined;
  #timer: NodeJS.Timeout | undefined;
  #closed = false;
  #isSlow = false;

  /** Throws if no socket can be created. */
  constructor(readonly endpoint: string, keys: Keys | undefined, private readonly owner: ConnectionOwner) {
    this.#keys = keys;
    this.serverKey = keys?.serverKeys[0];
    if (!hasName(endpoint)) this.address = endpoint;
    this.#open();
    if (this.address) this.#probeLater(PROBE_MS);
    else void this.#connectFirst();
  }

  // ---- the socket ----

  #open(): void {
    // With `immediate`, the socket accepts messages only while it is connected. With a send timeout of 0, a send never
    // waits.
    const dealer = new Dealer({ ...socketOptions(this.#keys, this.serverKey, this.#isSlow), immediate: true, sendTimeout: 0,
      sendHighWaterMark: 0, receiveHighWaterMark: 0 });
    try {
      if (!IS_POLLED) void this.#watch(dealer, (this.#events = dealer.events));
      if (this.address) this.#connect(dealer);
    } catch (error) {
      this.#closeDealer(dealer);
      throw error;
    }
    this.#dealer = dealer;
    this.#reader = new Reader(dealer, () => this.#setUp(dealer.writable));
    void this.#read(dealer, this.#reader);
  }

  /** Closes the socket now, and closes its event stream after a delay. The stream normally stops at its `end` event,
   * but that event does not always arrive, and a pending read would keep the process from exiting. */
  #closeDealer(dealer: Dealer | undefined): void {
    const events = this.#events;
    this.#events = undefined;
    dealer?.close();
    if (events) setTimeout(() => events.closed || events.close(), END_EVENT_MS).unref();
  }

  #connect(dealer: Dealer): void {
    dealer.ipv6 = this.address.includes("[");
    dealer.connect(this.address);
  }

  /** Replaces the socket. If the new socket cannot be created, reopen() is called again after a later probe. */
  reopen(keys: Keys | undefined, serverKey: string | undefined): void {
    this.#keys = keys;
    this.serverKey = serverKey;
    this.#closeDealer(this.#dealer);
    this.#dealer = undefined;
    this.#setUp(false);
    try {
      // #setUp() calls owner.changed(), which may already have opened a new socket.
      if (!this.#dealer) this.#open();
    } catch (error) {
      this.owner.log("cannot create a socket for", `${this.endpoint}: ${(error as Error).message}`);
    }
  }

  /** Switches between the normal TCP timeouts and the timeouts for a slow link. libzmq cannot change the timeouts of a
   * connected socket, so a switch reopens the socket. Call this only after the connection has been lost. */
  fitTimeLimits(isSlow: boolean): void {
    if (isSlow === this.#isSlow) return;
    this.#isSlow = isSlow;
    this.reopen(this.#keys, this.serverKey);
  }

  #setUp(up: boolean): void {
    if (up === this.up || this.#closed) return;
    this.up = up;
    if (up) this.failures = 0;
    else this.#probeLater(PROBE_MS);
    this.owner.changed();
  }

  /** Updates `up` from the socket's events. Polling `dealer.writable` would not work: during a pending receive(), it
   * would consume the notification that a reply has arrived. The event stream is read until its `end` event, because
   * libzmq could wait forever if the stream were closed before the socket. */
  async #watch(dealer: Dealer, events: Dealer["events"]): Promise<void> {
    try {
      for await (const { type } of events) {
        if (type === "connect" || type === "disconnect") this.isPromising = type === "connect" && this.isPromising !== false;
        if (!dealer.closed && (type === "handshake" || type === "disconnect")) this.#setUp(type === "handshake");
      }
    } catch {
      // The event stream was closed.
    }
  }

  async #read(dealer: Dealer, reader: Reader): Promise<void> {
    for (;;) {
      let frames: Buffer[];
      try {
        frames = await reader.receive();
      } catch {
        return; // the socket was closed
      }
      if (dealer.closed) return;
      this.owner.receive(frames[frames.length - 1]!);
    }
  }

  /** Sends the body as one frame, without the empty delimiter frame of REQ. Nodes do not need the delimiter, and each
   * frame costs as much as encoding a put. */
  send(body: Buffer): void {
    const dealer = this.#dealer;
    dealer?.send(body).catch(() => dealer === this.#dealer && this.#setUp(false));
    this.#reader?.hurry();
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
    this.#closeDealer(this.#dealer);
  }

  // ---- while it is down ----

  async #resolve(): Promise<string[]> {
    const { addresses, failure } = await resolve(this.endpoint);
    if (!this.#closed) this.owner.resolved(failure);
    return addresses;
  }

  async #connectFirst(): Promise<void> {
    const [address] = await this.#resolve();
    if (this.#closed) return;
    if (address) this.#moveTo(address);
    this.#probeLater(PROBE_MS);
  }

  #moveTo(address: string): void {
    this.address = address;
    this.reopen(this.#keys, this.serverKey);
  }

  #probeLater(ms: number): void {
    clearTimeout(this.#timer);
    const timer: NodeJS.Timeout = (this.#timer = setTimeout(() => void this.#probe(timer, ms), ms));
  }

  /** Returns an address at which a server sends a ZeroMQ greeting. All addresses are checked concurrently. The current
   * address is preferred while the name still resolves to it. */
  async #findServer(): Promise<string | undefined> {
    const addresses = (await this.#resolve()).sort((a, b) => Number(b === this.address) - Number(a === this.address));
    const checks = this.#closed ? [] : addresses.map(isGreeted);
    for (const [index, check] of checks.entries()) if (await check) return addresses[index];
    return undefined;
  }

  async #probe(timer: NodeJS.Timeout, pauseMs: number): Promise<void> {
    if (this.up) return;
    const beganMs = performance.now(), address = await this.#findServer();
    if (this.up || this.#closed || timer !== this.#timer) return;
    const handshakeMs = Math.max(PROBE_MS, PROBE_PAUSES * (performance.now() - beganMs));
    this.#probeLater(address ? handshakeMs : Math.min(2 * pauseMs, PROBE_MAX_MS));
    if (address === undefined) {
      this.failures = 0;
    } else if (address !== this.address) {
      this.#moveTo(address);
    } else {
      this.failures++;
      this.owner.failed();
    }
  }
}
