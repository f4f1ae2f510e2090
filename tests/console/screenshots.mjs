// Fills the cluster with plausible data and saves a picture of every view, for a person to look at.

import { setTimeout as sleep } from "node:timers/promises";
import { DESKTOP, PHONE, Tab } from "./browser.mjs";

const nginx = (listen, workers) =>
  `worker_processes ${workers};\n\nhttp {\n  server {\n    ${listen} 443 ssl;\n    server_name shop.example.com;\n  }\n}\n`;
const because = message => ({ tags: ["config"], headers: { "changeagent-message": message } });

async function fill(world) {
  await world.write(...["checkout/new-flow", "dark-mode", "search/ranking"].map(name => ({ key: `flags/${name}`, tags: ["flags"], data: true })),
    ...[7, 8, 9].map(item => ({ key: `prices/${item}`, tags: ["shop/prices"], data: { eur: item + 0.5 } })));
  await world.put("images/logo.png", Buffer.from("89504e470d0a1a0a0000000d49484452000000200000002008060000", "hex"), { ctype: "image/png" });
  await world.put("services/web/limits", '{"requestsPerSecond":500,"burst":50,"regions":["fra","syd"],"retry":{"attempts":3}}',
    { ...because("Raise the limit for the sale"), ctype: "application/json" });
  await world.write({ key: "nginx/nginx.conf", data_text: nginx("listen", 1), ...because("Add the shop") },
    { key: "nginx/shop.env", data_text: "SECRET=1\n", headers: { "changeagent-private": "true" } });
  const good = await world.put("nginx/nginx.conf", nginx("listen", 2), because("Serve the shop over TLS"));
  await world.makeCheckpoint();
  await world.startValidator("prices", "prices/", "a price is above 0");
  (await world.startValidator("schema", "orders/", "")).close();
  for (const site of ["ams-1", "fra-1", "fra-2", "syd-1"]) world.sync(`edge.${site}`, "nginx/");
  world.sync("edge.nyc-1", "nginx/", `! grep -q lisen "$CHANGEAGENT_DIR/nginx.conf" || { echo 'nginx: [emerg] unknown directive "lisen"' >&2; exit 1; }`);
  await world.command("rollout", good, "--expect", 5, "--wait", "1m");
  return good;
}

async function writeUntil(world, signal) {
  for (; !signal.aborted; await sleep(100)) {
    const count = 1 + Math.round(20 * (1 + Math.sin(Date.now() / 2500)) * Math.random());
    await world.write(...Array.from({ length: count }, (_, at) => ({ key: `stock/${at}`, tags: ["shop/stock"], data: { left: count * at } })));
  }
}

export async function saveScreenshots(world, browser, directory, isWanted) {
  const tab = await Tab.open(browser, world.url);
  async function save(name, text) {
    await tab.see(text);
    for (const [width, viewport] of isWanted(name) ? Object.entries({ phone: PHONE, desktop: DESKTOP }) : []) {
      await tab.page.setViewportSize(viewport);
      for (const colorScheme of ["dark", "light"]) {
        await tab.page.emulateMedia({ colorScheme });
        await tab.page.screenshot({ path: `${directory}/${name}-${width}-${colorScheme}.png`, fullPage: true });
      }
    }
  }
  async function show(name, view, params, text) {
    await tab.visit(view, params);
    await save(name, text);
  }

  const good = await fill(world), scope = { prefix: "nginx/" };
  await tab.visit("overview");
  const writer = new AbortController(), writing = writeUntil(world, writer.signal);
  await sleep(isWanted("overview") ? 30000 : 0);
  await save("overview", "Members");
  writer.abort();
  await writing;
  const bad = await world.put("nginx/nginx.conf", nginx("lisen", 4), because("Use all four cores"));
  await world.write({ key: "flags/dark-mode", delete: true }, { tags: ["audit"], data_text: "deployment 1841 started" });
  await world.command("put", "1", "--key", "orders/1", "--timeout", 1000).catch(() => {});
  await show("tree", "keys", {}, "flags/");
  await show("hex", "keys", { key: "images/logo.png" }, "image/png");
  await show("keys", "keys", { key: "services/web/limits" }, "Raise the limit");
  await tab.button("Delete").click();
  await save("delete", "Consumers receive");
  await tab.button("Cancel").click();
  await tab.button("Edit").click();
  await world.put("services/web/limits", '{"requestsPerSecond":800}', because("The sale has begun"));
  await tab.button("Save").click();
  await save("conflict", "Conflict");
  await show("create", "keys", { new: 1, prefix: "flags/" }, "Content type");
  await show("history", "history", scope, "Use all four cores");
  await show("private", "diff", { ...scope, from: 0 }, "The value is private");
  await show("diff", "diff", { ...scope, from: good }, "lisen");
  await show("rollback", "rollback", { ...scope, to: good }, "lisen");
  await show("changes", "changes", {}, "deployment 1841");
  await show("consumers", "consumers", {}, "unknown directive");
  await show("rollout", "rollout", { change: bad, ...scope }, "unknown directive");
  await show("checkpoints", "checkpoints", {}, "usable");
  await show("validators", "validators", {}, "orders/");
  await world.write({ key: "web/nginx.conf", data_text: nginx("listen", 1) },
    { key: "web/shop.env", data_text: "SECRET=1\n", headers: { "changeagent-private": "true" } });
  await world.startRelease("web/", { "nginx.conf": nginx("listen", 4), "shop.env": "SECRET=2\n" });
  await show("release", "release", { prefix: "web/" }, "+worker_processes 4");
  await tab.visit("overview");
  await world.cluster("kill", "n3");
  await save("outage", /^no contact$/);
  await tab.visit("", {}, world.guardedUrl);
  await save("sign-in", "requires a token");
  tab.assertNoFaults();
}
