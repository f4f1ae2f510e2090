// The keys as a tree, or as the results of a search. Both load one page at a time, and a folder is loaded only when it
// is opened.

import { address } from "../address.js";
import { get } from "../api.js";
import { h } from "../dom.js";
import { count, shownName } from "../format.js";
import { pager } from "../loading.js";
import { readablePrefixes } from "../permissions.js";
import { empty } from "../widgets.js";

const PAGE = 100;

function keyItem(key, label, { selected, search }) {
  return h("li", h("a.mono", { href: address("keys", { key, search }), "data-key": key, "aria-current": key === selected() && "true" },
    shownName(label)));
}

function folderItem(prefix, label, tree) {
  const ontoggle = () => {
    if (folder.open) tree.opened.add(prefix);
    else tree.opened.delete(prefix);
    if (folder.open && folder.children.length === 1) folder.append(level(prefix, tree));
  };
  const folder = h("details", { ontoggle, open: tree.opened.has(prefix), "data-prefix": prefix }, h("summary.mono", shownName(label),
    label === "/" && /[^/:]\/\/$/.test(prefix) && h("span.quiet", " (internal keys)")));
  return h("li", folder);
}

function level(prefix, tree) {
  const list = h("ul"), last = h("li");
  const start = prefix.lastIndexOf("/") + 1;
  let after;
  async function loadPage() {
    const page = await get("tree", { prefix, after, limit: PAGE, linearizable: tree.linearizable }, tree.signal);
    const { folders = [], keys = [] } = page;
    after = page.next;
    last.before(...folders.map(folder => folderItem(folder, folder.slice(start), tree)),
      ...keys.map(({ key }) => keyItem(key, key.slice(start) || key, tree)));
    return { count: folders.length + keys.length, atEnd: page.atEnd };
  }
  last.append(pager({ signal: tree.signal, loadPage, wanted: PAGE, moreLabel: "Show more", emptyText: "No keys." }));
  list.append(last);
  return list;
}

// Renders the keys that contain the search text. A substring search is slow, because it scans all key names. Keys that
// begin with the search text can be found quickly in an index, so they are requested and listed first.
function searchResults(readable, tree) {
  const list = h("ul"), shown = new Set();
  const prefixes = readable.some(prefix => tree.search.startsWith(prefix)) ? [tree.search, ...readable] : readable;
  let after, examined = 0;
  async function loadPage() {
    const page = await get("search", { text: tree.search, prefix: prefixes[0], after, limit: PAGE }, tree.signal);
    const keys = (page.keys ?? []).map(({ key }) => key).filter(key => !shown.has(key));
    after = page.atEnd ? undefined : page.next;
    if (page.atEnd) prefixes.shift();
    keys.forEach(key => shown.add(key));
    list.append(...keys.map(key => keyItem(key, key, tree)));
    examined += page.examined;
    return { count: keys.length, atEnd: prefixes.length === 0, progress: `Searching… ${count(examined, "key")} so far` };
  }
  const texts = { moreLabel: "Show more", emptyText: "No key contains this text.", busyText: "Searching…" };
  return [list, pager({ signal: tree.signal, loadPage, wanted: PAGE, ...texts })];
}

// Renders the tree or the search results. `tree` is {search, selected(), opened, linearizable, signal}. `opened` is the
// set of open folders, and is updated when the user opens or closes a folder.
export function keyTree(tree) {
  const prefixes = readablePrefixes();
  if (prefixes.length === 0) return empty("Your token cannot list keys. It needs --read-keys, or --read with a path.");
  if (tree.search) return searchResults(prefixes, tree);
  if (prefixes[0] === "") return level("", tree);
  if (prefixes.length === 1) tree.opened.add(prefixes[0]);
  return h("ul", prefixes.map(prefix => folderItem(prefix, prefix, tree)));
}

// Highlights a key in the displayed tree, and opens the folders that lead to it.
export function revealKey(parent, key, opened) {
  for (const prefix of readablePrefixes()) if (key.startsWith(prefix)) opened.add(prefix);
  for (const { index } of key.matchAll(/\//g)) opened.add(key.slice(0, index + 1));
  for (const folder of parent.querySelectorAll("details")) folder.open ||= key.startsWith(folder.dataset.prefix);
  for (const item of parent.querySelectorAll("a")) item.ariaCurrent = item.dataset.key === key ? "true" : null;
}
