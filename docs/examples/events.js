// Follows the changes with the tag "app" in a browser, with a token, and calls show() for each of them.
/* global fetch, setTimeout, TextDecoderStream */
export async function follow(token, show) {
  for (let id = ""; ; await new Promise(resume => setTimeout(resume, 1000))) {
    const headers = {Accept: "text/event-stream", Authorization: `Bearer ${token}`, "Last-Event-ID": id};
    const reply = await fetch("/changes?tag=app&oldest=true", {headers}).catch(() => null);
    if (!reply || reply.status >= 502 || reply.status === 429) continue;   // unreachable or busy
    if (!reply.ok) throw new Error((await reply.json()).error);
    const text = reply.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = "", part; !(part = await text.read().catch(() => ({done: true}))).done;) {
      const events = (rest + part.value).split("\n\n");
      rest = events.pop();
      for (const event of events) {
        const fields = Object.fromEntries(event.split("\n").map(line => line.split(/: (.*)/s)));
        if (fields.data && !fields.event) show(JSON.parse(fields.data));
        id = fields.id ?? id;
      }
    }
  }
}
