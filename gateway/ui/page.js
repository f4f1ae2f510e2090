// The entry point of the console: it asks for a token if one is needed, and shows the view that the address names.

import { address, currentAddress } from "./console/address.js";
import { forgetToken, get, hasToken, pause } from "./console/api.js";
import { h, replace, update } from "./console/dom.js";
import { onHealth, watchHealth } from "./console/health.js";
import { isMonitor, loadPermissions, readablePrefixes, readsAll, readsAnyHistory } from "./console/permissions.js";
import { badge, errorNotice, notice } from "./console/widgets.js";
import { showChange } from "./console/views/change.js";
import { showChanges } from "./console/views/changes.js";
import { showCheckpoints } from "./console/views/checkpoints.js";
import { showConsumers, showRollout } from "./console/views/consumers.js";
import { showDiff } from "./console/views/diff.js";
import { showHistory } from "./console/views/history.js";
import { showKeys } from "./console/views/keys.js";
import { showMachines } from "./console/views/machines.js";
import { showOverview } from "./console/views/overview.js";
import { showRelease } from "./console/views/release.js";
import { showReleases } from "./console/views/releases.js";
import { showRollback } from "./console/views/rollback.js";
import { signInForm } from "./console/views/sign_in.js";
import { showValidators } from "./console/views/validators.js";

// The views, by name. show(root, params, signal) fills `root`, and stops its requests when `signal` aborts. If show()
// returns a function, that function is called when only the view's parameters change; otherwise the view is rebuilt.
//
// A view with a `parent` has no tab of its own. For a view with `hasItems`, the console polls the gateway route of the
// same name, and offers the tab when hasItems(reply) returns true.
const VIEWS = new Map(Object.entries({
  overview: { title: "Overview", show: showOverview, isAllowed: readsAll },
  machines: { title: "Machines", show: showMachines, isAllowed: readsAnyHistory },
  releases: { title: "Releases", show: showReleases, isAllowed: readsAll },
  release: { title: "Release", show: showRelease, parent: "releases" },
  keys: { title: "Keys", show: showKeys },
  history: { title: "History", show: showHistory, isAllowed: readsAnyHistory },
  diff: { title: "Diff", show: showDiff, parent: "history" },
  rollback: { title: "Rollback", show: showRollback, parent: "history" },
  changes: { title: "Changes", show: showChanges },
  change: { title: "Change", show: showChange, parent: "changes" },
  consumers: { title: "Consumers", show: showConsumers, isAllowed: readsAnyHistory },
  rollout: { title: "Rollout", show: showRollout, parent: "consumers" },
  checkpoints: { title: "Checkpoints", show: showCheckpoints, hasItems: reply => reply.checkpoints.length + reply.builds.length > 0 },
  validators: { title: "Validators", show: showValidators, isAllowed: readsAll, hasItems: reply => reply.validators.length > 0 },
}));
const MONITOR_VIEWS = [showOverview, showMachines, showReleases, showRelease, showConsumers, showRollout];
const HEALTH_LABELS = { ok: "Healthy", warn: "Warning", bad: "Problem" };
const TABS_MS = 10000;
// Stored as history.state in each browser history entry whose view has been shown.
const VISITED = "visited";

const element = id => /** @type {HTMLElement} */ (document.getElementById(id));
const main = element("main");
const hasUnsavedEdit = () => main.querySelector("form[data-unsaved]") !== null;
const mayLeave = () => !hasUnsavedEdit() || confirm("Discard your unsaved edit?");
const isAllowed = view => isMonitor() ? MONITOR_VIEWS.includes(view.show) : view.isAllowed?.() ?? true;
const seesOverview = () => isAllowed(VIEWS.get("overview"));
const defaultView = () => seesOverview() ? "overview" : readablePrefixes().length > 0 ? "keys" : "changes";
const viewsWithItems = new Set();
/** @type {AbortController | null} */
let session = null; // aborted when the token changes
/** @type {{name: string, controller: AbortController, navigate?: Function | void} | null} */
let shown = null;

function showTabs() {
  if (!shown) return;
  const current = VIEWS.get(shown.name)?.parent ?? shown.name;
  const hasTab = (name, view) => !view.parent && isAllowed(view) && (!view.hasItems || viewsWithItems.has(name) || name === current);
  update(element("views"), [...VIEWS].filter(([name, view]) => hasTab(name, view))
    .map(([name, view]) => h("a", { href: address(name), "aria-current": name === current && "page" }, view.title)));
}

// Polls the views that have `hasItems`, and shows or hides their tabs. If a request fails, the tab is left unchanged.
async function followTabs(signal) {
  viewsWithItems.clear();
  while (!signal.aborted) {
    for (const [name, view] of [...VIEWS].filter(([, each]) => each.hasItems && isAllowed(each))) {
      const reply = await get(name, {}, signal).catch(() => null);
      if (reply) viewsWithItems[view.hasItems?.(reply) ? "add" : "delete"](name);
    }
    showTabs();
    await pause(TABS_MS, signal);
  }
}

function showView() {
  const { view: wanted, params } = currentAddress();
  const name = wanted || defaultView(), view = VIEWS.get(name);
  const title = view?.title ?? "Not found", isFirst = shown === null;
  history.replaceState(VISITED, "");
  document.title = [params.key ?? params.prefix, title, "changeagent"].filter(Boolean).join(" · ");
  if (shown?.name === name && shown.navigate) {
    shown.navigate(params);
    return;
  }
  shown?.controller.abort();
  shown = { name, controller: new AbortController() };
  const root = h("div.view", h("h1", title));
  replace(main, root);
  showTabs();
  if (!isFirst) {
    main.focus({ preventScroll: true });
    scrollTo(0, 0);
  }
  if (!view) root.append(notice("warn", "There is no such view.", "Choose one from the navigation."));
  else if (!isAllowed(view)) root.append(notice("warn", "Your token cannot see this view.", "Sign in with a token that may read more."));
  else shown.navigate = view.show(root, params, shown.controller.signal);
}

function endSession() {
  session?.abort();
  for (const id of ["health", "account"]) replace(element(id));
}

function closeView() {
  shown?.controller.abort();
  shown = null;
  replace(element("views"));
  replace(main);
}

// Shows the sign-in form. A view with an unsaved edit stays below the form, so that the edit can be saved after the
// user has signed in again.
function askForToken(wasRejected) {
  const form = signInForm(wasRejected, () => {
    form.remove();
    startSession();
  });
  endSession();
  forgetToken();
  if (!hasUnsavedEdit()) {
    closeView();
    document.title = "Sign in · changeagent";
  }
  element("sign-in")?.remove();
  main.prepend(form);
  form.querySelector("input").focus();
}

function signOut() {
  if (!mayLeave()) return;
  closeView();
  askForToken(false);
}

function showSession(permissions, signal) {
  replace(element("account"), permissions.required && [
    h("span.quiet", permissions.name), h("button.small", { onclick: signOut }, "Sign out")]);
  if (seesOverview()) {
    watchHealth(signal);
    onHealth(signal, ({ verdict }) => update(element("health"),
      h("a", { href: address("overview"), title: verdict.text }, badge(verdict.level, HEALTH_LABELS[verdict.level]))));
  }
  followTabs(signal);
  if (shown && hasUnsavedEdit()) return showTabs();
  closeView();
  showView();
}

async function startSession() {
  endSession();
  const { signal } = session = new AbortController();
  while (!signal.aborted) {
    try {
      return showSession(await loadPermissions(signal), signal);
    } catch (error) {
      if (!signal.aborted && !shown) update(main, errorNotice(error));
      await pause(2000, signal);
    }
  }
}

// Restores the address of the current view after a canceled navigation. The browser has already moved to another
// history entry. If that entry was visited before, as with the back button, it must not be overwritten, so a new entry
// is pushed.
function undoNavigation(url) {
  if (history.state === VISITED) history.pushState(VISITED, "", url);
  else history.replaceState(VISITED, "", url);
}

addEventListener("unauthorized", () => askForToken(hasToken()));
addEventListener("hashchange", event => {
  if (!mayLeave()) undoNavigation(event.oldURL);
  else if (shown) showView();
});
addEventListener("beforeunload", event => {
  if (hasUnsavedEdit()) event.preventDefault();
});
element("skip").addEventListener("click", () => main.focus());
startSession();
