// Keeps a copy of the current values in a browser, through the gateway's route /follow. It imports nothing.

/** A change as the gateway sends it. Its data is in one of the three last fields. */
export interface Change {
  _id: number;
  /** Nanoseconds since 1970, rounded to what a number can hold. */
  _ts: number;
  key: string;
  type?: number;
  tags?: string[];
  headers?: Record<string, string>;
  ctype?: string;
  data?: unknown;
  data_text?: string;
  data_base64?: string;
}

export interface MirrorOptions {
  /** The URL of the gateway, which may be relative to the page. */
  url: string;
  /** Is called for each connection. If it throws, the mirror tries again. */
  token?: () => string | Promise<string>;
  /** By default, those of the token. */
  tags?: string[];
  /** Stops the mirror. */
  signal?: AbortSignal;
  /** Is called with the reason for each retry. The default is console.warn. */
  onRetry?: (error: unknown) => void;
}

/** An error reply. If it comes from a proxy, `code` is undefined. */
export class GatewayError extends Error {
  override name = "GatewayError";
  constructor(message: string, readonly status: number, readonly code?: string) {
    super(message);
  }
}

type Fields = Partial<Record<"event" | "id" | "data", string>>;

const SILENCE_MS = 40_000; // a gateway sends something at least every 15 s
const EVENT_LENGTH_MAX = 8 << 20; // 1 MiB of data, if JSON escapes every byte
const UNAUTHORIZED_MAX = 6; // attempts in a row, each with a new call of token()

const page = globalThis.document as Document | undefined; // a worker has none

/** Resolves when the signal aborts, or when `start` calls its argument. */
function until(signal: AbortSignal | undefined, start: (done: () => void, ended: AbortSignal) => void): Promise<void> {
  const ended = new AbortController();
  return new Promise<void>(done => {
    if (signal?.aborted) return done();
    signal?.addEventListener("abort", () => done(), { signal: ended.signal });
    start(done, ended.signal);
  }).finally(() => ended.abort());
}

/** Yields the events of one connection, until it ends, the page is hidden, or the signal aborts. */
async function* events(options: MirrorOptions, id: string): AsyncGenerator<Fields> {
  const connection = new AbortController(), { signal } = connection;
  const close = () => connection.abort(), giveUp = () => connection.abort(new Error("the gateway is silent"));
  options.signal?.addEventListener("abort", close, { signal });
  page?.addEventListener("visibilitychange", close, { signal });
  let timer = setTimeout(giveUp, SILENCE_MS);
  try {
    const query = new URLSearchParams([["current", "true"], ...(options.tags ?? []).map(tag => ["tag", tag])]);
    const headers: Record<string, string> = { "Last-Event-ID": id };
    const token = Promise.resolve(options.token?.());
    await until(signal, done => void token.then(done, done));
    signal.throwIfAborted();
    if (options.token) headers.Authorization = `Bearer ${await token}`;
    const reply = await fetch(`${options.url.replace(/\/$/, "")}/follow?${query}`, { headers, signal, cache: "no-store" });
    if (!reply.ok || !reply.body) {
      const body = await reply.json().catch(() => null);
      throw new GatewayError(body?.error ?? `the reply has the status ${reply.status}`, reply.status, body?.code);
    }
    if (!reply.headers.get("Content-Type")?.startsWith("text/event-stream"))
      throw new GatewayError(`${reply.url} is not an event stream; check the URL of the gateway`, reply.status);
    const text = reply.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = "", part; !(part = await text.read()).done;) {
      clearTimeout(timer);
      timer = setTimeout(giveUp, SILENCE_MS);
      const whole = (rest + part.value).split("\n\n");
      rest = whole.pop()!;
      if (rest.length > EVENT_LENGTH_MAX) throw new Error("an event is longer than any that a gateway sends");
      for (const event of whole) {
        signal.throwIfAborted();
        yield Object.fromEntries(event.split("\n").map(line => line.split(/: (.*)/s)));
      }
    }
  } catch (error) {
    if (!signal.aborted || signal.reason.name !== "AbortError") throw error;
  } finally {
    clearTimeout(timer);
    close();
  }
}

/** Yields the events that have an id, across connections. */
async function* resumedEvents(options: MirrorOptions): AsyncGenerator<Fields> {
  const { signal, onRetry = error => console.warn("changeagent: trying again:", error) } = options;
  for (let id = "", failures = 0, unauthorized = 0; !signal?.aborted;) {
    if (page?.hidden) {
      await until(signal, (done, ended) => page.addEventListener("visibilitychange", done, { signal: ended }));
      continue;
    }
    try {
      for await (const event of events(options, id)) {
        if (!event.id) continue;
        [id, failures, unauthorized] = [event.id, 0, 0];
        yield event;
      }
    } catch (error) {
      // A proxy that has no connection left replies with 500.
      const status = error instanceof GatewayError && (error.status !== 500 || error.code) ? error.status : 503;
      unauthorized = status === 401 ? unauthorized + 1 : 0;
      if (unauthorized === UNAUTHORIZED_MAX || (status < 502 && ![401, 408, 429].includes(status))) throw error;
      onRetry(error);
    }
    if (!page?.hidden) await until(signal, done => setTimeout(done, (1 + Math.random()) * 50 * 2 ** Math.min(failures++, 6)));
  }
}

/**
 * Calls `show` with a new Map for each complete state, which never has half a put. Resolves when the signal aborts.
 * Rejects if `show` throws, or with a GatewayError if the gateway rejects the stream permanently.
 *
 * A hidden page gives up its connection, because a browser has only six for a server that speaks HTTP/1.1.
 */
export async function mirror(options: MirrorOptions, show: (rows: Map<string, Change>) => unknown): Promise<void> {
  const rows = new Map<string, Change>();
  let isChanged = false;
  for await (const { event, data } of resumedEvents(options)) {
    if (event === "reset") {
      rows.clear();
      isChanged = true;
    } else if (event === "live" && isChanged) {
      isChanged = false;
      await show(new Map(rows));
    } else if (!event && data) {
      const change: Change & { delete?: true } = JSON.parse(data);
      if (change.key === undefined) continue;
      if (change.delete) rows.delete(change.key);
      else rows.set(change.key, change);
      isChanged = true;
    }
  }
}
