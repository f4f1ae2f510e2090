// The mirror for the Node library: mirror.mjs LIBRARY OPTIONS. README.md describes its output.
const { Client } = await import(process.argv[2]);
const options = JSON.parse(process.argv[3]);
const client = new Client(options.endpoints, { credentials: options.credentials ?? undefined });
const { prefix, ...settings } = options.mirror;

client.mirror(prefix, settings).on("change", (_, snapshot) => {
  const state = [...snapshot.keys()].map((key) => {
    const change = snapshot.change(key);
    return { id: change.id, key, tags: change.tags, data: change.text() };
  });
  process.stdout.write(JSON.stringify({ id: snapshot.id, state }) + "\n");
});
setInterval(() => {}, 60000); // it runs until it is killed
