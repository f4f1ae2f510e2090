// Shows how one key differs between two points, as GET /diff and GET /rollback describe it.

import { get } from "./api.js";
import { h, replace } from "./dom.js";
import { count, size } from "./format.js";
import { load } from "./loading.js";
import { headerTitle, keyLink } from "./version.js";
import { badge, facts, link } from "./widgets.js";

const SHOWN_LINES = 300;
const LINE_TONES = { "+": ".good", "-": ".bad", "@": ".accent" };

function unifiedDiff(key, text) {
  const lines = text.replace(/\n$/, "").split("\n");
  const render = line => h(`span${LINE_TONES[line[0]] ?? ""}`, `${line}\n`);
  const block = h("pre.diff", { tabindex: 0, role: "group", "aria-label": `Diff of ${key}` },
    lines.slice(0, SHOWN_LINES).map(render));
  const showRest = event => {
    for (const line of lines.slice(SHOWN_LINES)) block.append(render(line));
    block.focus();
    event.target.parentNode.remove();
  };
  return [block, lines.length > SHOWN_LINES &&
    h("p", h("button.small", { onclick: showRest }, `Show ${count(lines.length - SHOWN_LINES, "more line")}`))];
}

function metadataOf(version) {
  const headers = Object.entries(version.headers ?? {}).map(([name, value]) => [headerTitle(name), value]);
  return { "Type": version.type, "Content type": version.ctype, "Tags": version.tags?.join(", "), ...Object.fromEntries(headers) };
}

function changedMetadata({ from, to }) {
  const before = metadataOf(from), after = metadataOf(to);
  const changed = Object.keys({ ...before, ...after }).filter(title => before[title] !== after[title]);
  const shown = value => value ?? h("span.quiet", "none");
  return facts(Object.fromEntries(changed.map(title => [title, [shown(before[title]), " → ", shown(after[title])]])));
}

function changedData({ key, from, to, diff, differs }) {
  return diff ? unifiedDiff(key, diff) : diff === undefined && (differs.includes("data") || !from || !to) &&
    h("p.quiet", "The data is binary or too large for a diff. Open the versions to see it.");
}

function privateData({ key, differs }, points, signal) {
  const part = h("div.stack", { tabindex: -1 });
  const show = () => {
    load(part, signal, async () => (await get("diff", { key, ...points, reveal: 1 }, signal)).differences.map(changedData));
    part.focus();
  };
  replace(part, differs.includes("data") &&
    h("p.quiet", "The value is private. ", h("button.small", { onclick: show }, "Show the diff")));
  return part;
}

// `points` is {from, to, history}: the two states that the difference compares.
export function differenceCard(difference, points, signal) {
  const { key, from, to } = difference;
  const side = version => version ? [link("keys", { key, id: version._id }, `change ${version._id}`), ` (${size(version.size)})`] : "absent";
  return h("section.card.stack",
    h("div.bar", h("h2.mono", keyLink(key)),
      h("span.grow", !from ? badge("good", "created") : !to ? badge("bad", "deleted") : badge("accent", "modified")),
      h("span.quiet", side(from), " → ", side(to))),
    from && to && changedMetadata(difference),
    difference.private ? privateData(difference, points, signal) : changedData(difference));
}
