"""The module in client/browser, in Chromium."""
from kit.changes import keyed, write
from kit.gateway import Gateway, new_token, token_flags, wait_consumers
from kit.harness import check
from kit.http_clients import Browser, isolate_for_browser, serve_page
from kit.nodes import one_node, wait_level
from kit.retention import trim_with_noise

TABS = """
const name = query.get("name");
document.onvisibilitychange = () => say(`${name} is ${document.visibilityState}`);
mirror({url: query.get("url"), token}, rows => say(`${name}: ${[...rows.keys()].sort()}`));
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
run("wrong token", {token: () => "wrong"});
run("no gateway", {url: "/"});
const fetchReally = fetch, isFull = [true];
globalThis.fetch = (address, options) =>
  address.includes("tag=app") && isFull.pop() ? new Response("<html>", {status: 500}) : fetchReally(address, options);
run("full proxy", {tags: ["app"]}, () => { throw new Error("shown"); });
run("recovers", {token: () => ++calls === 1 ? Promise.reject(new Error("down")) : calls === 2 ? "wrong" : token()},
    rows => { throw new Error(JSON.stringify(rows.get("a").data)); });
"""


def start(sandbox, script):
    """Returns a node with the key `a`, a gateway, the headers for its metrics, and the address of the page."""
    isolate_for_browser()
    node = wait_level(one_node(sandbox), 9)
    (header, line), (monitor, other) = new_token("page", "--read", "app"), new_token("monitor", "--monitor")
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
        wait_consumers(gateway, 0, monitor)
