// Logs in to the tutorial's page, and prints its text whenever that changes. Each line of stdin is an order.
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { chromium } from "playwright-core";

const browser = await chromium.launch({ executablePath: "/usr/bin/chromium" }), page = await browser.newPage();
const text = () => page.locator("main").innerText().then(all => all.replace(/\s+/g, " "));
page.on("pageerror", error => console.log(error));
while (!await page.goto("http://127.0.0.1:8080").catch(() => null)) await setTimeout(100);
await page.fill("[name=tenant]", "acme");
await page.fill("[name=password]", "tutorial");
await page.click("button");

const orders = [];
createInterface(process.stdin).on("line", line => orders.push(line));
for (let last = ""; ; await setTimeout(20)) {
  const order = orders.shift(), now = await text();
  if (order === "raise") {
    await page.locator("td button").first().click();
    await page.locator("td button:disabled").waitFor({ state: "detached" });
    console.log("enabled with", last = await text());
  } else if (order === "reload") {
    const [request] = await Promise.all([page.waitForRequest(/follow/), page.reload()]);
    await page.getByText(": live").waitFor();
    console.log(request.headers()["last-event-id"] ? "resumed with" : "loaded with", last = await text());
  } else if (now !== last) {
    console.log(last = now);
  }
}
