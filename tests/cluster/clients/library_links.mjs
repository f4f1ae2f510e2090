// The Node side of library_links.py. It prints the size of what it has moved, or the values that it has seen.
import { randomBytes } from "node:crypto";

const { Client } = await import(process.env.CHANGEAGENT_NODE);
const [api, action, count] = process.argv.slice(2), client = new Client(api.split(","), { log: console.error });

const actions = {
  async mirror() {
    const mirror = client.mirror("file/");
    await mirror.waitReady();
    return [...mirror.values()].reduce((size, value) => size + value.length, 0);
  },
  states: () => new Promise((resolve) => client.mirror("file/").on("change", (_, state) => {
    const value = state.get("file/0").toString();
    if (value === "last") resolve(value);
    else console.log(value);
  })),
  async follow() {
    let size = 0;
    for await (const change of client.follow()) if ((size += change.data.length) >= Number(count)) break;
    return size;
  },
  get: async () => (await client.get({ key: "file/0" })).data.length,
  async put() {
    await client.putMany(Array.from({ length: 5 }, () => ({ data: randomBytes(count / 5) })));
    return Number(count);
  },
};

console.log(await actions[action]());
await client.close();
