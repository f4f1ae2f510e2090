// Builds and parses the address of a view, which is a URL fragment such as #/keys?key=flags/dark. The fragment is never
// sent to the gateway, so it works unchanged behind a proxy with a path prefix.

// Builds a query string. Omits empty values, and repeats a parameter for each element of an array.
export function query(params) {
  const pairs = Object.entries(params)
    .flatMap(([name, values]) => [values].flat().map(value => [name, value]))
    .filter(([, value]) => value !== undefined && value !== null && value !== "")
    .map(([name, value]) => `${name}=${encodeURIComponent(value).replaceAll("%2F", "/")}`);
  return pairs.length > 0 ? `?${pairs.join("&")}` : "";
}

export const address = (view, params = {}) => `#/${view}${query(params)}`;

export function currentAddress() {
  const [, view, search] = /** @type {string[]} */ (location.hash.match(/^#?\/?([^?]*)\??(.*)$/s));
  return { view, params: Object.fromEntries(new URLSearchParams(search)) };
}

// Shows a view. If it is already shown, it is loaded again.
export function go(view, params) {
  const before = location.href;
  location.hash = address(view, params);
  if (location.href === before) dispatchEvent(new Event("hashchange"));
}

// Changes the address without loading the view again.
export function rewrite(view, params) {
  history.replaceState(history.state, "", address(view, params));
}
