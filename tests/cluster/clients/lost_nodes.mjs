// The Node readers of lost_nodes.py. They print what they receive, and leave warnings and errors to the library.
import { mirror as browserMirror } from "../../../build/browser/changeagent.js";

const [kind, endpoints] = process.argv.slice(2);
const { Client } = await import(process.env.CHANGEAGENT_NODE);
const connect = () => new Client(endpoints.split(","), { timeout: 4000 });

if (kind === "browser") {
  await browserMirror({ url: endpoints, tags: ["app"] }, (rows) => console.log([...rows.keys()]));
} else if (kind === "mirror") {
  const mirror = connect().mirror("k/").on("change", (keys) => console.log(keys));
  setInterval(() => mirror.error && console.log(mirror.error.message), 1000);
} else if (kind === "watch") {
  for await (const event of connect().watch("k/")) console.log(event.stale ? "stale" : event.change?.key);
} else {
  for await (const event of connect().follow(JSON.parse(kind))) console.log((event.change ?? event).key);
}
