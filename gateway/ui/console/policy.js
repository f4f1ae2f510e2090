// Asks the user to confirm a write that would bypass the default release stages of a prefix.

import { get } from "./api.js";
import { h } from "./dom.js";
import { shownName } from "./format.js";
import { readsHistory } from "./permissions.js";
import { releaseKeys } from "./published.js";
import { bytesOf } from "./version.js";

async function readPolicy(prefix, signal) {
  const key = `${releaseKeys(prefix)}/policy`;
  if (!readsHistory(key) || new Blob([key]).size > 1024) return null;
  const version = await get("value", { key, linearizable: 1 }, signal).catch(error => {
    if (error.status !== 404 && error.status !== 403) throw Object.assign(error, { wasNotSent: true });
  });
  return version && { prefix, text: new TextDecoder().decode(bytesOf(version)) };
}

function stagesOf(text) {
  try {
    return String(JSON.parse(text).stages);
  } catch {
    return text;
  }
}

function ask(policies, action, signal) {
  return new Promise(resolve => {
    const onclose = () => {
      dialog.remove();
      resolve(dialog.returnValue === "yes");
    };
    const dialog = h("dialog.card", { "aria-label": "Skip the stages", onclose },
      h("div.stack",
        h("h2", "Skip the stages?"),
        policies.map(({ prefix, text }) =>
          h("p", "Changes to ", h("span.mono", shownName(prefix)), " are released in the stages ", h("span.mono", stagesOf(text)), ".")),
        h("p", "This change would reach all machines at once. To use the stages, run changeagent publish."),
        h("div.bar",
          h("button.danger", { type: "button", onclick: () => dialog.close("yes") }, `${action} without stages`),
          h("button", { type: "button", autofocus: true, onclick: () => dialog.close() }, "Cancel"))));
    signal.addEventListener("abort", () => dialog.close(), { once: true });
    document.body.append(dialog);
    dialog.showModal();
  });
}

// Returns false if a policy covers the key, and the user does not want to skip it. `action` is "Save" or "Delete".
export async function confirmWithoutStages(key, action, signal) {
  const prefixes = [...key.matchAll(/\//g)].map(({ index }) => key.slice(0, index + 1));
  const policies = (await Promise.all(prefixes.map(prefix => readPolicy(prefix, signal)))).filter(Boolean);
  return policies.length === 0 || ask(policies, action, signal);
}
