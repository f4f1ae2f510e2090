// The copies of kit/tag_copies.py that Node runs: LIBRARY TAGS CURSOR ENDPOINT..., or the browser's module and a URL.
const [library, list, cursor, ...endpoints] = process.argv.slice(2), tags = list.split(",");
const { Client, mirror } = await import(library), print = (line) => console.log(JSON.stringify(line));
if (Client) {
  const follower = new Client(endpoints).follow({ tags, cursor: cursor || undefined, checkpoint: true });
  for await (const { type, change } of follower) {
    print(type === "reset" ? { reset: 1 } : { id: change.id, key: change.key, delete: change.delete, tags: change.tags,
      data: change.text(), headers: change.headers, cursor: follower.cursor });
  }
} else {
  await mirror({ url: endpoints[0], tags }, (rows) => print({ rows: Object.fromEntries([...rows].map(([key, row]) => [key, row._id])) }));
}
