// The Node programs of mirror_hosts.py, library_limits.py and checkpoints/scopes.py.
import { existsSync, readFileSync } from "node:fs";
import { library, waitFor } from "../kit/node_library.mjs";

const [name, api, path] = process.argv.slice(2), client = new library.Client(api, { log: () => {} });

const programs = {
  async cron() {
    const mirror = client.mirror("f/", { file: path });
    await mirror.waitReady({ timeout: Number(process.argv[5]) });
    console.log(mirror.get("f/a").toString());
  },
  async slowListener() {
    await new Promise((resolve) => client.mirror("f/", { consumer: "node" })
      .on("change", () => waitFor("the gate", () => existsSync(path)).then(resolve)));
  },
  async reset() {
    console.log((await client.follow({ tags: process.argv.slice(4), checkpoint: true }).next()).value.id);
  },
  async puts() {
    for (const changes of JSON.parse(readFileSync(path, "utf8")))
      console.log(await client.putMany(changes.map((change) => ({ ...change, data: Buffer.alloc(change.data, "x") })))
        .then(() => "ok", (error) => error.code));
  },
};
await programs[name]();
await client.close();
