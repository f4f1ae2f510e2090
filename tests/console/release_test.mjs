import assert from "node:assert/strict";
import { once } from "node:events";
import { DESKTOP, PHONE } from "./browser.mjs";
import { MARKUP } from "./world.mjs";

export async function a_release_is_shown_and_aborted({ world, tab }) {
  await world.write({ key: "staged/conf", data_text: "old\n" },
    { key: "staged/secret", data_text: "hunter1\n", headers: { "changeagent-private": "true" } });
  const publisher = await world.startRelease("staged/", { conf: `${MARKUP}\n`, secret: "hunter2\n" });
  const exit = once(publisher, "exit");
  await tab.visit("overview");
  await tab.main.getByRole("table", { name: "Open releases" }).getByRole("link", { name: "staged/" }).click();
  await tab.see("stage 1 of 2");
  await tab.see("trying", tab.row("staged.canary"));
  await tab.see("waiting", tab.row("staged.other"));
  await tab.see(`+${MARKUP}`);
  await tab.assertNoMarkup();
  assert.doesNotMatch(await tab.page.content(), /hunter/);
  await tab.button("Show the diff").click();
  await tab.see("+hunter2");
  await tab.page.setViewportSize(PHONE);
  await tab.assertFitsWidth();
  await tab.page.setViewportSize(DESKTOP);
  await tab.assertAccessible();

  await tab.button("Abort").click();
  await tab.button("Abort the release").click();
  await tab.see("Aborted through the gateway");
  assert.deepEqual(await exit, [1, null], publisher.log);
  assert.equal(String((await world.read("staged/conf")).value), "old\n");

  await tab.visit("consumers", { pattern: "staged.*" });
  await tab.expectTexts(tab.main.locator("tbody td:first-child"), ["staged.canary", "staged.other"]);
}

export async function large_files_and_markers_are_explained({ world, tab }) {
  const from = await world.put("big/small", "x");
  await world.write({ key: "big/geo.db//0", data_text: "ab" }, { key: "big/geo.db//1", data_text: "cd" },
    { key: "big/geo.db//index", data: { size: 4, sha256: "0".repeat(64), parts: [0, 1] } }, { key: "big//incomplete", data: {} });
  await tab.visit("diff", { prefix: "big/", from });
  await tab.see("large file");
  await tab.main.getByText("2 parts of big/geo.db").click();
  await tab.link("big/geo.db//1").click();
  await tab.see("This is a part of a large file.");
  await tab.link("big/geo.db").click();
  await tab.see("It has 4 B in 2 parts.");
  await tab.visit("keys", { key: "big//incomplete" });
  await tab.see("has not finished");
  await world.write({ key: "big//incomplete", delete: true });
}
