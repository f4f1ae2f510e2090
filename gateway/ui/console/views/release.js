// The latest staged release of a prefix: its stages, its machines and what it changes, with the button to abort it.

import { call, get } from "../api.js";
import { appendDifferences } from "../difference.js";
import { h, replace } from "../dom.js";
import { capitalized, count, duration, number, shownName } from "../format.js";
import { pager, poll } from "../loading.js";
import { writes } from "../permissions.js";
import { releaseKeys } from "../published.js";
import { badge, card, empty, facts, form, link, meter, notice, table, whileBusy, writeErrorNotice } from "../widgets.js";

const REFRESH_MS = 1000, MACHINES_SHOWN = 200, PAGE = 100;
// In the order in which machines are listed.
const MACHINE_TONES = { failed: "bad", trying: "warn", silent: "warn", passed: "good", ready: "good", waiting: "plain" };

const isOpen = ({ state }) => state === "calling" || state === "running";

// Also for an entry of `unfinished` in the overview.
export function releaseBadge({ state, stage, stageCount, passed, publisherLost }) {
  if (publisherLost) return badge("bad", "publisher lost");
  if (state === "running") return passed ? badge("accent", "awaits promotion") : badge("warn", `stage ${stage} of ${stageCount}`);
  const looks = { calling: ["warn", "calling machines"], writing: ["warn", "writing"], promoted: ["good", "promoted"], aborted: ["bad", "aborted"] };
  return badge(...looks[state] ?? ["plain", state]);
}

function summary(release) {
  const { prefix, id, reason, bakeS, idleS } = release;
  const command = verb => h("code", `changeagent release ${verb} ${shownName(prefix)}`);
  return h("section.card.stack",
    h("div.bar", { role: "status" }, h("h2", "Release of ", h("span.mono", shownName(prefix))), releaseBadge(release)),
    release.publisherLost && notice("warn", "No publisher is running this release.",
      h("p", "It stays as it is until it expires. Continue it with ", command("resume"), ", or abort it.")),
    isOpen(release) && release.passed && h("p", "All stages have passed. Finish the release with ", command("promote"), "."),
    facts({ "Id": h("span.mono", id), "Reason": reason && capitalized(reason), "Bake time": duration(bakeS), "Last step": `${duration(idleS)} ago` }));
}

function stageProgress(release, stage) {
  if (stage > release.stage && release.state === "promoted") return badge("plain", "skipped");
  if (stage > release.stage) return badge("plain", isOpen(release) ? "waiting" : "not reached");
  if (stage < release.stage || release.passed || release.state === "promoted") return badge("good", "passed");
  if (!isOpen(release)) return badge("bad", "stopped");
  const members = release.machines.filter(machine => machine.stage > 0 && machine.stage <= stage);
  const amount = state => members.filter(machine => machine.state === state).length;
  return [`${number(amount("passed"))} of ${number(members.length)} passed`,
    meter(["passed", "failed"].map(state => [MACHINE_TONES[state], amount(state)]), members.length)];
}

function stageList(release) {
  return card("Stages", table("Stages", [
    { title: "Stage", look: "tight", isLabeled: true, cell: (stage, at) => at + 1 },
    { title: "Rule", look: "wrap mono", cell: stage => stage.rule },
    { title: "Machines added", look: "number", isLabeled: true, cell: stage => stage.added !== undefined && number(stage.added) },
    { title: "Progress", look: "whole nowrap disk", cell: (stage, at) => stageProgress(release, at + 1) },
  ], release.stages));
}

const MACHINE_COLUMNS = [
  { title: "Machine", look: "wrap mono", cell: machine => machine.name },
  { title: "Stage", look: "tight", isLabeled: true, cell: ({ stage }) => stage > 0 && stage },
  { title: "State", look: "tight", cell: ({ state }) => badge(MACHINE_TONES[state] ?? "plain", state.replace("_", " ")) },
  { title: "Failure", look: "wrap whole failure", cell: ({ failure }) => failure && h("span.toned.bad", failure) },
];

function machineList({ machines }) {
  const states = Object.keys(MACHINE_TONES), rank = ({ state }) => states.includes(state) ? states.indexOf(state) : states.length;
  const shown = [...machines].sort((a, b) => rank(a) - rank(b) || a.stage - b.stage).slice(0, MACHINES_SHOWN);
  return card("Machines", machines.length === 0 ? empty("No machine has answered.") : table("Machines", MACHINE_COLUMNS, shown),
    machines.length > shown.length && h("p.quiet", `${count(machines.length - shown.length, "more machine")} not shown.`));
}

function changeList({ prefix, id }, signal) {
  const list = h("div.sections");
  const reveal = key => get("release/diff", { prefix, release: id, key, reveal: 1 }, signal);
  let offset;
  async function loadPage() {
    const { differences, atEnd, next } = await get("release/diff", { prefix, release: id, offset, limit: PAGE }, signal);
    offset = next;
    return { count: appendDifferences(list, differences, reveal, signal), atEnd };
  }
  return [h("h2", "Changes"), list, pager({ signal, loadPage, wanted: PAGE, moreLabel: "Show more keys" })];
}

// The request names the release that the user has seen, so it cannot abort a later one.
function confirmAbort(parent, { prefix, id }, signal) {
  const problem = h("div"), button = h("button.primary.danger", "Abort the release");
  async function abort() {
    try {
      await call("POST", "release/abort", { prefix, release: id }, { signal, headers: { "Content-Type": "application/json" } });
      dialog.close();
    } catch (error) {
      replace(problem, writeErrorNotice(error));
    }
  }
  const dialog = h("dialog.card", { "aria-label": "Abort the release", onclose: () => dialog.remove() },
    form("form.stack", () => whileBusy(button, abort),
      h("h2", "Abort the release of ", h("span.mono", shownName(prefix)), "?"),
      h("p", "The machines that are trying it return to the published version. The keys under the prefix do not change."),
      problem,
      h("div.bar", button, h("button", { type: "button", autofocus: true, onclick: () => dialog.close() }, "Cancel"))));
  parent.append(dialog);
  dialog.showModal();
}

export function showRelease(root, { prefix = "" }, signal) {
  const status = h("div.sections"), changes = h("div.sections");
  const abortButton = h("button.danger", { hidden: true, onclick: () => confirmAbort(root, release, signal) }, "Abort");
  let release, listedId = null;
  root.append(h("div.bar", h("p.grow", "← ", link("history", { prefix }, "History of ", h("span.mono", shownName(prefix)))), abortButton),
    status, changes);
  poll(status, signal, REFRESH_MS, async () => {
    release = await get("release", { prefix }, signal);
    abortButton.hidden = !isOpen(release) || !writes(releaseKeys(prefix));
    // The changes are stored only while the release is open, and are complete once a stage has begun.
    const id = release.state === "running" ? release.id : null;
    if (id !== listedId) replace(changes, id && changeList(release, signal));
    listedId = id;
    return release.state === "none" ? h("div.card", empty("This prefix has no release. Start one with ", h("code", "changeagent publish --stages"), ".")) :
      [summary(release), stageList(release), machineList(release)];
  });
}
