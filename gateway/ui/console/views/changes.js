// Shows the changes in the log, either live with the newest first, or starting at a chosen time.

import { go } from "../address.js";
import { get, pause } from "../api.js";
import { h, replace, update } from "../dom.js";
import { shortened, size, withZone } from "../format.js";
import { pager } from "../loading.js";
import { defaultPrefix } from "../permissions.js";
import { isSecret, keyLink, tagList } from "../version.js";
import { badge, empty, errorNotice, field, form, input, link, linkButton, table, tableRow, time } from "../widgets.js";

const PAGE = 50, PREVIEW_LENGTH = 160;
// Limits the total length of the data in a page, because the live view rereads its page after each change.
const PAGE_LENGTH = 2 << 20;
const BLOCK_S = 20, REFRESH_MS = 250, RETRY_MS = 2000;

function previewOf(change) {
  if (change.delete) return badge("bad", "deleted");
  if (isSecret(change, change.data_text ?? "")) return badge("plain", "private");
  if (change.data_base64 === undefined) return shortened(change.data_text ?? "", PREVIEW_LENGTH);
  return badge("plain", `binary, ${size(Math.floor(change.data_base64.replace(/=+$/, "").length * 3 / 4))}`);
}

const COLUMNS = [
  { title: "Change", look: "number tight", cell: ({ key, _id: id }) => key ? link("keys", { key, id }, id) : link("change", { id }, id) },
  { title: "Time (UTC)", look: "tight quiet", cell: change => time(change._ts) },
  { title: "Key", look: "wrap key", cell: change => change.key && keyLink(change.key) },
  { title: "Tags", look: "wrap", cell: change => tagList(change.tags) },
  { title: "Data", look: "wrap whole mono data", cell: previewOf },
];
const rowsOf = changes => changes.map(change => tableRow(COLUMNS, change));

// Reads backward from a cursor, or from the end of the log, until it has a page of changes. Returns them newest first.
async function readBackward(filter, before, signal) {
  const result = { changes: /** @type {any[]} */ ([]), prev: before, atStart: false };
  const dataLength = () => result.changes.reduce((sum, change) => sum + (change.data_text ?? change.data_base64 ?? "").length, 0);
  while (result.changes.length < PAGE && dataLength() < PAGE_LENGTH && !result.atStart) {
    const position = result.prev ? { before: result.prev } : { last: 1 };
    const page = await get("changes", { ...filter, ...position, limit: PAGE - result.changes.length }, signal).catch(error => {
      if (error.body?.code !== "E_TRUNCATED" || !position.before) throw error;
      return { changes: [], atStart: true }; // the earlier changes were trimmed
    });
    result.changes.push(...page.changes.reverse());
    Object.assign(result, { prev: page.prev, atStart: page.atStart, next: result.next ?? page.next });
  }
  return result;
}

// Keeps the table body `rows` filled with the newest changes. Waits for the next change with a long poll, and then
// rereads only the last page of the log. Older changes are skipped, so the view keeps up even if the log grows quickly.
// The callback `shown` is called with each result or error.
async function followLog(filter, rows, signal, shown) {
  while (!signal.aborted) {
    try {
      const last = await readBackward(filter, undefined, signal);
      update(rows, rowsOf(last.changes));
      shown(last);
      for (let page = { next: last.next, changes: [] }; page.changes.length === 0;) {
        await pause(REFRESH_MS, signal);
        page = await get("changes", { ...filter, cursor: page.next, limit: 1, block: BLOCK_S }, signal);
      }
    } catch (error) {
      if (signal.aborted) return;
      shown(null, error);
      await pause(RETRY_MS, signal);
    }
  }
}

function liveLog(filter, signal) {
  const list = table("Changes", COLUMNS, []), state = h("span.grow", { role: "status" }), remark = h("div"), problem = h("div");
  const toggle = h("button", { onclick: () => setLive(following === null) });
  const older = h("button.small", { hidden: true, onclick: showOlder }, "Show older"), olderPages = h("div");
  /** @type {AbortController | null} */
  let following = null;
  let prev;

  function shown(last, error) {
    update(problem, error && errorNotice(error));
    update(state, error ? badge("bad", "Interrupted") : badge("good", "Live"));
    if (error) return;
    prev = last.prev;
    older.hidden = last.atStart;
    update(remark, last.changes.length === 0 && empty("No changes match yet. New ones appear here as they are written."));
  }

  function setLive(isLive) {
    following?.abort();
    following = isLive ? new AbortController() : null;
    replace(toggle, isLive ? "Pause" : "Resume");
    replace(state, badge("plain", isLive ? "Connecting" : "Paused"));
    replace(olderPages);
    if (following) followLog(filter, list.tBodies[0], following.signal, shown);
  }

  function showOlder() {
    setLive(false);
    older.hidden = true;
    async function loadPage() {
      const page = await readBackward(filter, prev, signal);
      if (!more.isConnected) return { count: 0, atEnd: true }; // the user has resumed the live view in the meantime
      prev = page.prev;
      list.tBodies[0].append(...rowsOf(page.changes));
      return { count: page.changes.length, atEnd: page.atStart };
    }
    const more = pager({ signal, loadPage, wanted: PAGE, moreLabel: "Show older", emptyText: "There are no older changes." });
    replace(olderPages, more);
    more.focus({ preventScroll: true });
  }

  signal.addEventListener("abort", () => following?.abort());
  setLive(true);
  return h("section.card.stack", h("div.bar", h("h2", "Newest first"), state, toggle), problem, list, remark, h("div", older, olderPages));
}

function logFrom(since, filter, signal) {
  const list = table("Changes", COLUMNS, []);
  /** @type {{"since-time"?: string, cursor?: string}} */
  let position = { "since-time": since };
  async function loadPage() {
    const page = await get("changes", { ...filter, ...position, limit: PAGE }, signal).catch(error => {
      if (error.status !== 410 || position.cursor) throw error;
      list.before(h("p.quiet", "The log was trimmed after this time, so the list begins with the oldest retained change."));
      return get("changes", { ...filter, oldest: 1, limit: PAGE }, signal);
    });
    position = { cursor: page.next };
    list.tBodies[0].append(...rowsOf(page.changes));
    return { count: page.changes.length, atEnd: page.atEnd };
  }
  return h("section.card.stack",
    h("div.bar", h("h2.grow", `From ${since}, oldest first`), linkButton("changes", filter, "Back to live")), list,
    pager({ signal, loadPage, wanted: PAGE, moreLabel: "Show newer", emptyText: "No changes match from this time on." }));
}

export function showChanges(root, { tag, prefix = defaultPrefix(), since }, signal) {
  root.append(
    form("form.filters", values => go("changes", { ...values, since: withZone(values.since) }),
      field("Tag", input("tag", tag, { placeholder: "config or shop/*" })),
      field("Key prefix", input("prefix", prefix, { placeholder: "flags/" })),
      field("Jump to a time (UTC)", input("since", since, { placeholder: "-2h or 2026-01-31 14:00" })),
      h("button", "Apply")),
    since ? logFrom(since, { tag, prefix }, signal) : liveLog({ tag, prefix }, signal));
}
