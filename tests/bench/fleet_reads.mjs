// fleet_reads.mjs LIBRARY ENDPOINT PREFIX READS: prints the nanoseconds of a read from a mirror and from a Map.
const [library, endpoint, prefix, reads] = process.argv.slice(2);
const { Client } = await import(library);
const client = new Client(endpoint);
const mirror = client.mirror(prefix);
await mirror.waitReady();
const map = new Map(mirror.entries());
const keys = [...map.keys()];
const passes = Math.ceil(Number(reads) / keys.length);

// Each source has its own loop, so that neither call site is polymorphic.
function readMirror() {
  let bytes = 0;
  for (const key of keys) bytes += mirror.get(key).length;
  return bytes;
}

function readMap() {
  let bytes = 0;
  for (const key of keys) bytes += map.get(key).length;
  return bytes;
}

function nanoseconds(read) {
  const begin = process.hrtime.bigint();
  for (let pass = 0; pass < passes; pass++) if (read() === 0) throw new Error("the values are empty");
  return Number(process.hrtime.bigint() - begin) / passes / keys.length;
}

console.log(JSON.stringify(Array.from({ length: 7 }, () => [nanoseconds(readMirror), nanoseconds(readMap)])));
await client.close();
