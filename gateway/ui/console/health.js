// Polls GET /overview in every view, for the verdict in the header and so that the charts have a past.

import { call, pause } from "./api.js";

const INTERVAL_MS = 1000, TIMEOUT_MS = 5000, TIMEOUT_MAX_MS = 30000, KEPT_MS = 300000;
const GAP_MS = 15000; // after a longer time without a sample, such as in a hidden tab, the charts have a gap

const listeners = new Set();
let health = null;

// Calls the listener with {verdict, overview, samples, isStale}, now and after each poll. While the gateway does not
// reply, `overview` is the last one that it sent, if any. Samples are {ms, rate, latencyMs, lag}; unknown is null.
export function onHealth(signal, listener) {
  listeners.add(listener);
  signal.addEventListener("abort", () => listeners.delete(listener));
  if (health) listener(health);
}

// The counters of a member start again at 0 when it restarts.
function meanLatencyMs(before, after) {
  let writes = 0, sumUs = 0;
  for (const member of after.members) {
    const earlier = before.members.find(({ node }) => node === member.node);
    if (member.writeCount > earlier?.writeCount && member.writeSumUs >= earlier.writeSumUs) {
      writes += member.writeCount - earlier.writeCount;
      sumUs += member.writeSumUs - earlier.writeSumUs;
    }
  }
  return writes > 0 ? sumUs / writes / 1000 : null;
}

function sampleOf(before, after) {
  const elapsedMs = after.timeMs - before.timeMs;
  const lags = after.members.filter(member => member.replied).map(member => member.lag);
  const isKnown = elapsedMs > 0 && elapsedMs < GAP_MS && lags.length > 0 && before.members.some(member => member.replied);
  if (!isKnown) return { rate: null, latencyMs: null, lag: null };
  return {
    rate: 1000 * Math.max(0, after.lastId - before.lastId) / elapsedMs,
    latencyMs: meanLatencyMs(before, after),
    lag: Math.max(...lags),
  };
}

export async function watchHealth(signal) {
  let overview = null, samples = [], timeoutMs = TIMEOUT_MS;
  health = null;
  while (!signal.aborted) {
    const beganMs = performance.now();
    try {
      const next = await call("GET", "overview", {}, { signal, timeoutMs }), ms = performance.now();
      if (overview && next.timeMs !== overview.timeMs)
        samples = [...samples.filter(sample => ms - sample.ms < KEPT_MS), { ms, ...sampleOf(overview, next) }];
      overview = next;
      health = { verdict: overview.verdict, overview, samples, isStale: false };
    } catch (error) {
      if (signal.aborted) return;
      health = { verdict: { level: "bad", text: error.message }, overview, samples, isStale: true };
    }
    // A gateway that is far from its nodes needs many round trips for a reply.
    timeoutMs = Math.min(TIMEOUT_MS + 2 * (performance.now() - beganMs), TIMEOUT_MAX_MS);
    for (const listener of listeners) listener(health);
    await pause(INTERVAL_MS, signal);
  }
}
