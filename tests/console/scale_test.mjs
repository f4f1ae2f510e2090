// Only with --long.

import assert from "node:assert/strict";
import { eventually, ROOT, run, World } from "./world.mjs";

const KEYS = 1000000, CONSUMERS = 100000;
const REQUESTS_MAX = 20, RECEIVED_BYTES_MAX = 2 << 20, ELEMENTS_MAX = 3000;

// Each step is [description, action]. The work of the page is limited; the time depends on the machine, and is printed.
// The health and the pages of a search are not counted, because their number grows with the time.
async function assertLittleWork(tab, ...steps) {
  for (const [what, action] of steps) {
    await tab.page.evaluate("performance.clearResourceTimings()");
    const start = performance.now();
    await action();
    const elapsedMs = Math.round(performance.now() - start);
    const sizes = await tab.page.evaluate(() => performance.getEntriesByType("resource")
      .filter(({ initiatorType, name }) => initiatorType === "fetch" && !/\/(overview$|search\?)/.test(name))
      .map(entry => entry.decodedBodySize));
    const bytes = sizes.reduce((sum, size) => sum + size, 0), elements = await tab.page.locator("main *").count();
    const report = `${what}: ${elapsedMs} ms, ${sizes.length} requests, ${bytes} bytes, ${elements} elements`;
    console.log(`     ${report}`);
    assert.ok(sizes.length <= REQUESTS_MAX && bytes <= RECEIVED_BYTES_MAX && elements <= ELEMENTS_MAX, report);
  }
}

// A search must read every key, so it has no limit on its total time. Its progress must be visible and keep changing.
async function searchToTheEnd(tab, text, key) {
  const start = performance.now(), tree = tab.main.locator(".tree");
  let updates = 0;
  await tab.visit("keys", { search: text });
  for (let shown = ""; !shown.includes(key); updates++)
    shown = await eventually(async () => {
      const next = await tree.textContent();
      assert.notEqual(next, shown, "the search shows no progress");
      return next;
    });
  console.log(`     a search through all keys: ${Math.round(performance.now() - start)} ms, ${updates} updates of the progress`);
}

const visit = (tab, view, params, text, url) => async () => {
  await tab.visit(view, params, url);
  await tab.see(text);
};

// Half of the keys are in one folder, and the others in 500 folders.
const keyOf = at => at % 2 === 0 ? `big/flat/k${String(at).padStart(7, "0")}` : `big/nested/d${at % 1000}/k${at}`;

export async function a_million_keys_stay_quick({ world, tab }) {
  for (let first = 0; first < KEYS; first += 1000)
    await world.write(...Array.from({ length: 1000 }, (_, at) => ({ key: keyOf(first + at), data: first + at })));
  await world.put("big/zebra", "last");
  await tab.visit("keys");
  await assertLittleWork(tab,
    ["a folder above a million keys", visit(tab, "keys", { key: "big/zebra" }, /^nested\/$/)],
    ["a folder with 500,000 keys", visit(tab, "keys", { key: keyOf(0) }, "k0000198")],
    ["a folder with 500 folders", visit(tab, "keys", { key: keyOf(1) }, /^d101\/$/)],
    ["a search with many results", visit(tab, "keys", { search: "k000" }, "k0000198")],
    ["the history of the prefix", visit(tab, "history", { prefix: "big/" }, /^Puts$/)],
    ["the history of the first key", visit(tab, "history", { key: keyOf(0) }, /^Versions$/)],
    ["the live log", visit(tab, "changes", {}, "big/zebra")],
    ["a search for the path of the last key", visit(tab, "keys", { search: "big/zeb" }, "big/zebra")]);
  await searchToTheEnd(tab, "zebra", "big/zebra");
}

export async function a_large_value_stays_quick({ world, tab }) {
  await world.write({ key: "large/a", data: Array.from({ length: 50000 }, (_, id) => ({ id, n: 1 })) });
  await tab.visit("keys");
  await assertLittleWork(tab, ["a value of almost 1 MiB", visit(tab, "keys", { key: "large/a" }, "Only the beginning is shown")]);
}

async function checkConsumers(world, tab) {
  const change = await world.put("crowd/a", "1");
  await run("/usr/bin/python3", "-B", `${ROOT}tests/console/report.py`, world.nodes[0].api, "crowd", CONSUMERS, change);
  const show = (view, params, text) => visit(tab, view, params, text, world.url);
  await tab.visit("keys", {}, world.url);
  await assertLittleWork(tab,
    ["the consumers", show("consumers", { pattern: "crowd.*" }, "100,000 consumers")],
    ["their next page", () => tab.link("Next").click().then(() => tab.see("101 to 200 of 100,000"))],
    ["the machines", show("machines", {}, "100,000 machines")],
    ["their next page", () => tab.link("Next").click().then(() => tab.see("101 to 200 of 100,000"))],
    ["the releases", show("releases", {}, "100 failed")],
    ["a rollout", show("rollout", { change, pattern: "crowd.*" }, `99,900 of 100,000 have change ${change}`)],
    ["the overview, with loading the page", () => tab.page.goto("about:blank").then(show("overview", {}, "99,900 of 100,000"))]);
}

// The counts are exact, so the test needs a cluster without the consumers of the other tests.
export async function a_hundred_thousand_consumers_stay_quick({ tab }) {
  const world = new World();
  try {
    await world.start(1);
    await checkConsumers(world, tab);
  } finally {
    await world.close(true);
  }
}
