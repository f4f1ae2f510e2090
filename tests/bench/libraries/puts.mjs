// Writes keys with the Node library, as ../rivals/libraries.py describes. The first argument is the library's file.
const DEADLINE_MS = 2000;
const [library, endpoints, terms, prefix, outstanding, size, seconds] = process.argv.slice(2);
const client = new (await import(library)).Client(endpoints.split(","));
const puts = [], data = Buffer.alloc(Number(size), "x"), end = performance.now() + seconds * 1000;

async function write() {
  for (let begun = performance.now(); begun < end; begun = performance.now()) {
    const number = puts.push(null) - 1, key = prefix + number;
    const options = { plain: {}, deadline: { deadline: DEADLINE_MS }, condition: { expect: { key, id: 0 } } }[terms];
    const { id } = await client.put(data, { key, ...options }).catch(() => ({ id: 0 }));
    puts[number] = `${id} ${Math.round((performance.now() - begun) * 1000)}`;
  }
}

await Promise.all(Array.from({ length: Number(outstanding) }, write));
await client.close();
console.log(puts.join("\n"));
