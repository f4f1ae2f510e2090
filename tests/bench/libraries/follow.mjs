// Catches up in Node, as ../rivals/consuming.py describes. The first argument is the file of our library, or "nats".
const [library, endpoint, tag, count] = process.argv.slice(2);
const modules = library === "nats" ? ["@nats-io/transport-node", "@nats-io/jetstream"] : [library];
const { Client, connect, jetstream } = Object.assign({}, ...await Promise.all(modules.map((name) => import(name))));
const begun = performance.now(), cpu = process.cpuUsage();

async function followNats() {
  const consumer = await jetstream(await connect({ servers: endpoint })).consumers.get("S", { filter_subjects: `s.${tag || ">"}` });
  return consumer.consume({ max_messages: 10000 }); // the default of 100 would make it wait for many round trips
}

let left = Number(count);
for await (const change of connect ? await followNats() : new Client(endpoint).follow({ tags: tag ? [tag] : [] })) {
  if (change.data.length === 0) throw new Error("a change has no data");
  if (--left > 0) continue;
  const { user, system } = process.cpuUsage(cpu);
  console.log((performance.now() - begun) / 1e3, (user + system) / 1e6);
  process.exit(0);
}
