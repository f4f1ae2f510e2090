// The page of live.py. It says when it is live, and at the end of stdin prints the delays and its CPU time.
import { text } from "node:stream/consumers";

const [module, url, token, prefix, first, inPlace] = process.argv.slice(2);
const { mirror } = await import(module);
const written = Array.from({ length: 500 }, (_, number) => prefix + (Number(first) + number));
const seen = new Map(), delays = [];
let before;
mirror({ url, token: () => token, inPlace: Boolean(inPlace) }, (rows, state) => {
  const now = performance.timeOrigin + performance.now();
  for (const key of state?.changed ?? written) {
    const { sent } = rows.get(key).data;
    if (before && sent !== seen.get(key)) delays.push(now - sent);
    seen.set(key, sent);
  }
  if (before) return;
  before = process.cpuUsage();
  setTimeout(() => { // when the garbage of the first load is collected
    before = process.cpuUsage();
    console.log("live");
  }, 2000);
});
await text(process.stdin);
const { user, system } = process.cpuUsage(before);
process.stdout.write(JSON.stringify({ delays, cpu_ms: (user + system) / 1000 }), () => process.exit());
