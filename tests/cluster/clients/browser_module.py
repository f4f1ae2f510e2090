"""The module in client/browser, in Chromium."""
from kit.changes import keyed, write
from kit.consumers import incomplete_names, places, wait_position
from kit.gateway import Gateway, new_token, token_flags, wait_consumers
from kit.harness import check, wait_for
from kit.http_clients import Browser, isolate_for_browser, serve_page
from kit.nodes import one_node
from kit.retention import trim_with_noise

TABS = """
const name = query.get("name");
document.onvisibilitychange = () => say(`${name} is ${document.visibilityState}`);
mirror({url: query.get("url"), token}, rows => say(`${name}: ${[...rows.keys()].sort()}`));
"""
SLOW = """
let release;
const released = new Promise(done => release = done), options = {url: query.get("url"), token};
mirror(options, rows => (say(`fast ${rows.size}`), rows.size === 9 && release()));
mirror(options, rows => (say(`slow ${rows.size}`), released));
"""
ENDINGS = """
const url = query.get("url"), stop = new AbortController();
const run = (name, options, show = () => {}) => mirror({url, token, ...options}, show).then(
  () => say(`${name}: stopped`), error => say(`${name}: ${error.status ?? error.message} ${error.code ?? "-"}`));
let calls = 0;
run("aborted", {signal: stop.signal}, () => stop.abort());
run("no token yet", {signal: stop.signal, token: () => new Promise(() => {})});
run("throws", {}, async () => { throw new Error("mine"); });
run("other tag", {tags: ["other"]});
const waitReally = setTimeout;
let waited = 0;
const skipPause = () => globalThis.setTimeout = (done, ms) => {
  [globalThis.setTimeout, waited] = [waitReally, waited + ms];
  return waitReally(done);
};
run("wrong token", {token: () => "wrong", onRetry: skipPause}).then(() => say(`waited ${waited}`));
run("no gateway", {url: "/"});
const fetchReally = fetch, isFull = [true];
globalThis.fetch = (address, options) =>
  address.includes("tag=app") && isFull.pop() ? new Response("<html>", {status: 500}) : fetchReally(address, options);
run("full proxy", {tags: ["app"]}, () => { throw new Error("shown"); });
run("recovers", {token: () => ++calls === 1 ? Promise.reject(new Error("down")) : calls === 2 ? "wrong" : token()},
    rows => { throw new Error(JSON.stringify(rows.get("a").data)); });
"""
# The first PUT is rejected. The stream breaks during the second, which is slow, and never reaches the gateway.
NAMED = """
const fetchReally = fetch, stream = new TransformStream(), broken = new AbortController();
const pause = ms => new Promise(done => setTimeout(done, ms));
let puts = 0;
globalThis.fetch = async (address, options) => {
  if (!options) return fetchReally(address);  // the token
  say(options.method ?? "GET");
  if (options.method === "PUT" && ++puts === 1) return new Response("{}", {status: 403});
  if (options.method === "PUT" && puts === 2) {
    broken.abort();
    await pause(400);
    say("PUT has ended");
    return new Response("{}");
  }
  const reply = await fetchReally(address, options);
  if (puts > 0) return reply;
  reply.body.pipeTo(stream.writable, {signal: broken.signal, preventAbort: true}).catch(() => stream.writable.close());
  return new Response(stream.readable, reply);
};
mirror({url: query.get("url"), token, consumer: "page", onRetry: error => say(`retry ${error.status}`)}, async rows => {
  await pause(100);
  if (rows.has("c")) throw new Error("cannot show c");
  say(`shown ${[...rows.keys()]}`);
}).catch(error => say(error.message));
"""
# After the first stream, a proxy replies with its own 404, and then with a page, as it may while a gateway restarts.
PROXIED = """
const fetchReally = fetch, stream = new TransformStream(), broken = new AbortController();
const pages = [new Response("no route", {status: 404}), new Response("<html>")];
let streams = 0;
globalThis.fetch = async (address, options) => {
  if (!options || ++streams > 3) return fetchReally(address, options);
  if (streams > 1) return pages.shift();
  const reply = await fetchReally(address, options);
  reply.body.pipeTo(stream.writable, {signal: broken.signal, preventAbort: true}).catch(() => stream.writable.close());
  return new Response(stream.readable, reply);
};
mirror({url: query.get("url"), token, onRetry: error => say(`retry ${error.status}`)}, rows => {
  broken.abort();
  const {data, _ts} = rows.get("wide") ?? {};
  say(data ? `${data.id} ${typeof data.id} ${typeof data.small} ${typeof _ts}` : "shown");
});
"""
STATES = """
const options = {url: query.get("url"), token, onRetry() {}}, receipts = new Receipts(), first = new AbortController();
const tell = (name, rows, {changed, stale}) =>
  say(`${name} ${[...rows.keys()].sort()} ${changed && [...changed]} ${stale}`);
let start, same;
await mirror({...options, signal: first.signal}, (rows, {id}) => (start = {rows, id}, first.abort()));
say("stored");
await new Promise(done => mirror({...options, signal: AbortSignal.timeout(60000)}, rows => rows.has("b") && done()));
receipts.wait("app/.receipt/1").then(() => say(`receipt after ${[...same.keys()].sort()}`));
receipts.wait("app/.receipt/2", AbortSignal.timeout(1)).catch(error => say(error.name));
mirror({...options, start, receipts, inPlace: true, consumer: "page"}, (rows, state) => {
  if ((same ??= rows) !== rows) throw new Error("another Map");
  tell("shown", rows, state);
}).catch(error => say(error.message));
"""


def start(sandbox, script):
    """Returns a node with the key `a`, a gateway, the headers for its metrics, and the address of the page."""
    isolate_for_browser()
    node = one_node(sandbox)
    header, line = new_token("page", "--read", "app", "--report-as", "page")
    monitor, other = new_token("monitor", "--monitor")
    origin = serve_page(script, lambda: header["Authorization"].split()[1])
    gateway = Gateway(sandbox, [node], "--cors-origins", origin, *token_flags(sandbox, line, other))
    write(node, keyed("a", "app"))
    return node, gateway, monitor, "%s/?url=%s" % (origin, gateway.url)


def test_hidden_tabs_give_up_their_connections_and_catch_up(sandbox):
    node, gateway, monitor, page = start(sandbox, TABS)
    with Browser(sandbox, "about:blank") as browser:
        tabs = []
        for number in range(8):  # a browser has six connections
            tabs.append(browser.open_tab("%s&name=%d" % (page, number)))
            browser.wait_said("%d: a" % number)
        wait_consumers(gateway, 1, monitor)
        last = write(node, keyed("b", "app"), {"key": "a", "tags": ["app"], "delete": True})
        browser.wait_said("7: b")
        check("0 is hidden" in browser.said() and "0: b" not in browser.said(), browser.said())
        browser.control("activate/" + tabs[0])
        browser.wait_said("0: b")
        trim_with_noise(node, last)  # the second tab has missed the deletion, and needs a reset
        browser.control("activate/" + tabs[1])
        browser.wait_said("1: b")
        wait_consumers(gateway, 1, monitor)


def test_a_browser_mirror_ends_only_for_a_lasting_reason(sandbox):
    _, gateway, monitor, page = start(sandbox, ENDINGS)
    with Browser(sandbox, page) as browser:
        for text in ("aborted: stopped", "no token yet: stopped", "throws: mine -", "other tag: 403 E_DENIED",
                     "wrong token: 401 E_DENIED", "no gateway: 200 -", "full proxy: shown -", "recovers: 1 -"):
            browser.wait_said(text)
        waited = wait_for("the pauses", lambda: [text for text in browser.said() if text.startswith("waited")])[0]
        check(9000 < float(waited.split()[1]) < 20000, waited)  # a gateway may need 5 s to learn a new key
        wait_consumers(gateway, 0, monitor)


def test_a_named_browser_mirror_stores_only_what_it_has_shown(sandbox):
    node, _, _, page = start(sandbox, NAMED)
    with Browser(sandbox, page) as browser:
        wait_for("a whole copy", lambda: "page" in places(node) and not incomplete_names(node), every=0.05)
        wait_for("the recovery", lambda: browser.said()[-2:] == ["shown a", "PUT"] and len(browser.said()) > 7)
        shown = write(node, keyed("b", "app"))
        wait_position(node, "page", shown)
        write(node, keyed("c", "app"))
        browser.wait_said("cannot show c")
        check(browser.said() == ["GET", "shown a", "PUT", "retry 403", "PUT", "PUT has ended", "GET", "shown a",
                                 "PUT", "shown a,b", "PUT", "cannot show c"], browser.said())
        check(places(node)["page"][0] == shown, places(node))


def test_a_slow_browser_mirror_skips_outdated_states(sandbox):
    node, _, _, page = start(sandbox, SLOW)
    with Browser(sandbox, page) as browser:
        browser.wait_said("slow 1")
        for size in range(2, 10):
            write(node, keyed(str(size), "app"))
            browser.wait_said("fast %d" % size)
        browser.wait_said("slow 9")
        check(sum(text.startswith("slow") for text in browser.said()) < 9, browser.said())


def test_a_browser_mirror_outlasts_the_pages_of_a_proxy_and_keeps_integers_exact(sandbox):
    node, _, _, page = start(sandbox, PROXIED)
    with Browser(sandbox, page) as browser:
        browser.wait_said("retry 404")
        browser.wait_said("retry 200")
        write(node, {"key": "wide", "tags": ["app"], "ctype": "application/json",
                     "data": '{"id": 1800000000000000001, "small": 9007199254740991}'})
        browser.wait_said("1800000000000000001 bigint number number")


def test_a_browser_mirror_starts_from_a_stored_state_and_tells_what_has_changed(sandbox):
    node, gateway, _, page = start(sandbox, STATES)
    with Browser(sandbox, page) as browser:
        browser.wait_said("stored")
        write(node, keyed("b", "app"))
        browser.wait_said("shown a,b b false")
        check({"shown a undefined true", "TimeoutError"} <= set(browser.said()), browser.said())
        write(node, keyed("c", "app"), keyed("app/.receipt/1", "app"))
        browser.wait_said("receipt after a,b,c")
        gateway.process.kill()
        browser.wait_said("shown a,b,c  true")
        gateway.process.wait()
        gateway.start()
        browser.wait_said("shown a,b,c  false")
