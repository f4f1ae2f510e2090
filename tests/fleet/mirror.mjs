// mirror.mjs LIBRARY PREFIX NAME CREDENTIALS: a service with a Node mirror. It writes the journal of service.py.
import { appendFileSync, existsSync } from "node:fs";

const [library, prefix, consumer, credentials] = process.argv.slice(2);
const { Client } = await import(library);
const endpoints = process.env.CHANGEAGENT_ENDPOINTS.split(",").map((address) => `tcp://${address}:7603`);
const client = new Client(endpoints, { credentials });

client.mirror(prefix, { consumer }).on("change", (_, snapshot) => {
  const content = Buffer.from(snapshot.get(`${prefix}app.conf`)).toString().trim();
  if (existsSync("check-fails")) {
    appendFileSync("journal", `check-failed ${content}\n`);
    throw new Error("the check has failed");
  }
  appendFileSync("journal", `check ${content}\nload ${content} none live\n`);
});
setInterval(() => {}, 60000); // it runs until it is killed
