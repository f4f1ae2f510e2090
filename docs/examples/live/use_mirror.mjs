import { mirror, Receipts } from "changeagent/browser";
import { get, set } from "idb-keyval";
import { useEffect, useState } from "react";

export const receipts = new Receipts();

/**
 * Returns {rows, stale, error}; `rows` is undefined until the first state. `token` must be a stable function.
 * The rows are kept in IndexedDB under `name`, which must differ between users. Delete it when nobody is logged in.
 */
export function useMirror(url, token, name) {
  const [state, setState] = useState({});
  useEffect(() => {
    const end = new AbortController();
    const show = (rows, { id, stale }) => end.signal.aborted || (setState({ rows, stale }), stale || set(name, { rows, id }));
    get(name).then(start => mirror({ url, token, start, receipts, signal: end.signal }, show))
      .catch(error => setState({ error }));
    return () => { end.abort(); setState({}); };
  }, [url, token, name]);
  return state;
}
