// Like reads.py, with the Node library. The first argument is the library's file.
const [library, endpoint, kind, key, count] = process.argv.slice(2);
const client = new (await import(library)).Client([endpoint]);
await client.head();
const begun = performance.now(), before = process.cpuUsage();
for (let turn = 0; turn < Number(count); turn++) {
  let size = 0;
  for await (const change of kind === "scan" ? client.scan(key) : [await client.get({ key })]) size += change.data.length;
  if (size === 0) throw new Error("there is no data");
}
const { user, system } = process.cpuUsage(before);
console.log((performance.now() - begun) / 1e3, (user + system) / 1e6);
await client.close();
