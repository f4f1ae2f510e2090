// mirror.mjs LIBRARY PREFIX NAME: a service with a Node mirror. It uses the files that host.py describes.
import { existsSync, rmSync, writeFileSync } from "node:fs";

const [library, prefix, consumer] = process.argv.slice(2);
const { Client } = await import(library);
const { CHANGEAGENT_ENDPOINTS: endpoints, CHANGEAGENT_CREDENTIALS: credentials } = process.env;

new Client(endpoints.split(","), { credentials }).mirror(prefix, { consumer }).on("change", (_, snapshot) => {
  const version = snapshot.get(`${prefix}version`);
  if (existsSync("check-fails")) {
    writeFileSync("check-failed", version);
    throw new Error("the check has failed");
  }
  writeFileSync("served", version);
  rmSync("check-failed", { force: true });
});
setInterval(() => {}, 60000); // it runs until it is killed
