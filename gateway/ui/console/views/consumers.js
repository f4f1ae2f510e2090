// Lists the named consumers. The Consumers view shows whether each has reached the end of the log, and the Rollout view
// shows whether each has received a given change.

import { go } from "../address.js";
import { get } from "../api.js";
import { h } from "../dom.js";
import { count, duration, namePattern, number, shownName } from "../format.js";
import { poll } from "../loading.js";
import { tagList } from "../version.js";
import { ago, badge, empty, field, form, input, link, meter, pageLinks, select, table } from "../widgets.js";
import { TONES as MACHINE_TONES } from "./machines.js";

const PAGE = 100, REFRESH_MS = 2000;
export const TONES = { has: "good", behind: "warn", failed: "bad" };
export const RESULTS = {
  complete: ["good", "Complete"], incomplete: ["warn", "In progress"], failed: ["bad", "Failed"], no_consumers: ["plain", "No consumers"],
};

function stateOf({ state, rejected, relay, beforeFork, starting, incomplete, condition }, labels) {
  if (rejected && state === "behind") return badge("bad", "report rejected");
  // Only the overview knows whether a relay is running.
  if (relay) return state === "failed" ? badge("bad", "relay failed") : link("overview", {}, "relay");
  if (beforeFork) return badge("warn", "from before a restore or failover");
  const label = starting ? "starting" : incomplete ? "incomplete copy" : labels[state];
  if (!condition) return badge(TONES[state], label);
  return [badge(state === "has" ? "plain" : TONES[state], label), " ", badge(MACHINE_TONES[condition], condition)];
}

function backlogOf({ state, unread, unreadAtLeast, waitingS }) {
  if (waitingS === undefined) return unread === 0 ? "none" : state !== "has" && h("span.quiet", "unknown");
  return `${unread === undefined ? `${number(unreadAtLeast)}+` : number(unread)}, for ${duration(waitingS)}`;
}

function columns(labels, now) {
  return [
    { title: "Consumer", look: "wrap mono", cell: consumer => consumer.name },
    { title: "State", look: "tight", cell: consumer => stateOf(consumer, labels) },
    { title: "Follows", look: "wrap mono", isLabeled: true, cell: ({ prefix, tags, relay }) =>
      prefix && !relay ? link("history", { prefix }, shownName(prefix)) : tagList(tags) },
    { title: "Position", look: "number", isLabeled: true, cell: ({ position, derived }) =>
      [position, derived && h("span.quiet", { title: "It has reported an earlier position, but no change in between matches its filter." }, " (derived)")] },
    { title: "Unread", look: "number nowrap", isLabeled: true, cell: backlogOf },
    { title: "Last seen", isLabeled: true, cell: ({ acked, active }) =>
      [acked > 0 && ago(acked, now), active && h("span.quiet", { title: "A process with this name is connected." }, " (active)")] },
    { title: "Failure", look: "wrap whole failure", cell: ({ state, failure, failedAt, live, detail, relay }) =>
      !failure ? detail && !relay && h(state === "failed" ? "span.toned.bad" : "span.quiet", detail) : [h("span.toned.bad", failure), failedAt > 0 && !relay && h("span.quiet.nowrap", ` (at change ${failedAt})`),
        live > 0 && h("span.quiet", ` The files of change ${live} are live.`)] },
  ];
}

function progress(report, title, labels) {
  const states = Object.keys(TONES);
  return h("section.card.stack", h("div.bar", { role: "status" }, title),
    meter(states.map(state => [TONES[state], report[state]]), report.total, "tall"),
    h("p.bar", states.map(state => badge(report[state] > 0 ? TONES[state] : "plain", `${labels[state]}: ${number(report[state])}`))),
    report.rejected > 0 && h("p.toned.bad", `The cluster has rejected the reports of ${count(report.rejected, "consumer")}.`));
}

function consumerList(view, params, report, labels) {
  return h("section.card.stack",
    report.consumers.length > 0 ? table("Consumers", columns(labels, report.now), report.consumers) :
      empty("No consumer matches. A consumer is listed after its first report, such as from ", h("code", "changeagent sync --consumer NAME"), "."),
    pageLinks(view, params, report.consumers.length, report.matched, PAGE));
}

function scopeNote({ change, prefix, pattern }, { others }) {
  if (change && !prefix) return h("p.quiet", "Consumers of other keys count as having this change. Enter its prefix to leave them out.");
  return others > 0 && h("p.quiet", "Not counted, because they follow other keys: ", link("consumers", { pattern }, count(others, "consumer")), ".");
}

// A monitor may not read the history, and then gets the newest change of the log.
const lastChange = (prefix, signal) => get("puts", { prefix, limit: 1 }, signal).then(({ puts }) => puts[0]?.lastId ?? null, error => {
  if (error.status !== 403) throw error;
});

function showReport(view, root, params, signal, labels, titleOf) {
  const { change, pattern, prefix, state, offset, machines } = params;
  root.append(form("form.filters", values => go(values.change || (view === "rollout" && values.prefix) ? "rollout" : "consumers",
    { ...values, prefix: values.prefix.trim() }),
    field("Name pattern", input("pattern", pattern, { placeholder: "edge.*" })),
    field("Key prefix", input("prefix", prefix, { placeholder: "nginx/" })),
    field("State", select("state", state, { "": "any", ...labels })),
    field("Rollout of change", input("change", change, { inputmode: "numeric", pattern: "[0-9]+", placeholder: "id of a change" })),
    h("button", "Apply")));
  poll(root, signal, REFRESH_MS, async () => {
    // As on the command line, a prefix stands for its last change.
    const wanted = change ?? (view === "rollout" && prefix ? await lastChange(prefix, signal) : undefined);
    if (wanted === null) return empty(`The log has no change under ${shownName(prefix)}.`);
    const report = await get(view, {
      change: wanted, pattern: namePattern(pattern), prefix, state, offset, machines, relays: view === "consumers" ? 1 : undefined, limit: PAGE,
    }, signal);
    return [report.total > 0 && progress(report, titleOf(report), labels), scopeNote(params, report),
      consumerList(view, params, report, labels)];
  });
}

export function showConsumers(root, { pattern, prefix, state, offset }, signal) {
  showReport("consumers", root, { pattern, prefix, state, offset }, signal, { has: "up to date", behind: "behind", failed: "failed" },
    report => h("h2", count(report.total, "consumer")));
}

export function showRollout(root, params, signal) {
  showReport("rollout", root, params, signal, { has: "has it", behind: "behind", failed: "failed" }, report => [
    h("h2", `${number(report.has)} of ${number(report.total)} ${report.total === 1 ? "has" : "have"} change ${report.change}`),
    badge(...RESULTS[report.result]),
  ]);
}
