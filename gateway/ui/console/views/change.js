// One change of the log, with its data.

import { get, request } from "../api.js";
import { h } from "../dom.js";
import { load } from "../loading.js";
import { valueViewer } from "../value.js";
import { keyLink, metadata } from "../version.js";
import { empty } from "../widgets.js";

export function showChange(root, { id = "" }, signal) {
  const content = h("div.stack"), path = `changes/${Number(id)}`;
  root.append(content);
  load(content, signal, async () => {
    const [change, { bytes }] = await Promise.all([get(path, {}, signal), request("GET", `${path}/data`, {}, { signal })]);
    return h("section.card.stack", h("h2", change.key ? keyLink(change.key) : "A change without a key"),
      change.delete ? empty("This change deleted the key.") : valueViewer(change, bytes, `change-${change._id}`), metadata(change));
  });
}
