import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { BIN, eventually, run } from "./world.mjs";

// An ordinary user is root only in the namespace of the tests, which has no other user for PostgreSQL to run as.
const hasUsers = !/^\s*0\s+\d+\s+1\s*$/.test(readFileSync("/proc/self/uid_map", "utf8"));
const AS_POSTGRES = hasUsers ? ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
  : ["unshare", "--map-user=postgres", "--map-group=postgres"];

class Postgres {
  programs = `/usr/lib/postgresql/${Math.max(...readdirSync("/usr/lib/postgresql"))}/bin`;
  dir = mkdtempSync("/tmp/ca-pg.");

  #control(program, ...words) {
    const [command, ...options] = AS_POSTGRES;
    execFileSync(command, [...options, `${this.programs}/${program}`, "-D", `${this.dir}/data`, ...words],
      { cwd: this.dir, stdio: "ignore" });
  }

  start() {
    if (hasUsers) execFileSync("chown", ["postgres", this.dir]);
    this.#control("initdb", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync");
    this.#control("pg_ctl", "start", "-w", "-l", "log.txt", "-o", `-k ${this.dir} -h '' -c fsync=off`);
  }

  close() {
    this.#control("pg_ctl", "stop", "-m", "immediate");
    rmSync(this.dir, { recursive: true });
  }

  place(database) {
    return `host=${this.dir} user=postgres dbname=${database}`;
  }

  sql(database, input) {
    execFileSync(`${this.programs}/psql`, ["-X", "-v", "ON_ERROR_STOP=1", this.place(database)], { input, stdio: "pipe" });
  }

  // Creates a database that publishes two rows under its own name.
  async create(name) {
    this.sql("postgres", `CREATE DATABASE ${name}`);
    this.sql(name, `${await run(`${BIN}/changeagent-outbox`, "--schema")}
      CREATE TABLE price (id int PRIMARY KEY, eur int); INSERT INTO price VALUES (1, 10), (2, 20);
      SELECT changeagent.publish('price', '${name}/price/{id}');`);
  }
}

async function checkRelays({ world, tab, long }, postgres, relays) {
  const row = name => tab.main.locator("section", { hasText: "Relays of databases" }).locator("tr", { hasText: name });
  // Only a gateway that can ask every member can tell that a relay is down.
  await tab.visit("overview", {}, (await world.startGateway("--endpoints", world.endpoints)).url);
  for (const name of Object.keys(relays)) await tab.see(/^ok$/, row(name));
  postgres.sql("differs", "SET session_replication_role = replica; UPDATE price SET eur = 0");
  await assert.rejects(run(`${BIN}/changeagent-outbox`, "--endpoints", world.endpoints, "--postgres", postgres.place("differs"), "--compare"));
  await tab.see(/price differs/, row("differs"));
  await tab.see(/^(warning|failed)$/, row("differs"));
  if (long) { // a relay is down after 30 s
    relays.dead.kill("SIGKILL");
    await row("dead").getByText(/^down$/).waitFor({ timeout: 90000 });
  }
  await tab.see(/^ok$/, row("healthy"));
  await tab.assertAccessible();
  await tab.savePicture("relays");
  await tab.visit("consumers", { pattern: "*outbox*" });
  await tab.see("failed: 1");
  await tab.see("relay failed", tab.row("differs"));
  await tab.savePicture("relays-as-consumers");
}

async function checkKeys({ world, tab }, postgres) {
  const { _id: first } = await world.read("healthy/price/1");
  postgres.sql("healthy", "UPDATE price SET eur = eur + 1");
  await eventually(async () => assert.match(String((await world.read("healthy/price/2")).value), /21/));
  const { puts } = await (await fetch(`${world.url}rollouts`)).json();
  assert.deepEqual(puts.filter(put => put.prefix === "healthy/"), []);

  await tab.visit("history", { prefix: "healthy/" });
  await tab.main.getByText("from a database").first().waitFor();
  await tab.visit("rollback", { prefix: "healthy/", to: first });
  await tab.see("A database owns 2 of these keys.");
  await tab.savePicture("relayed-rollback");
  await tab.visit("keys", { key: "healthy/price/1" });
  await tab.button("Delete").click();
  await tab.see("A database owns this key.", tab.page.getByRole("dialog"));
  await tab.button("Cancel").click();
  await tab.button("Edit").click();
  await tab.see("A database owns this key.");
  await tab.button("Cancel").click();
}

export async function relays_are_listed_and_their_keys_are_guarded(context) {
  const { world } = context, postgres = new Postgres(), relays = {};
  postgres.start();
  const tenant = world.sync("tenant", "healthy/");
  try {
    for (const name of ["healthy", "differs", "dead"]) {
      await postgres.create(name);
      relays[name] = world.startRelay(postgres.place(name));
      await eventually(async () => assert.ok(await world.read(`${name}/price/2`)));
    }
    await world.command("rollout", "healthy/", "--expect", 1, "--wait", "1m");
    await checkKeys(context, postgres);
    await checkRelays(context, postgres, relays);
  } finally {
    const running = [tenant, ...Object.values(relays)].filter(child => child.kill("SIGKILL"));
    await Promise.all(running.map(child => once(child, "exit")));
    postgres.close();
    for (const name of (await world.command("consumer", "list")).match(/^(tenant|\S*outbox\S*)(?= )/gm) ?? [])
      await world.command("consumer", "remove", name);
  }
}
