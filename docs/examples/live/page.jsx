import { clear } from "idb-keyval";
import { createRoot } from "react-dom/client";
import { receipts, useMirror } from "./use_mirror.mjs";

async function post(path, body) {
  const reply = await fetch(path, { method: "POST", body });
  if (reply.status === 401) location.reload(); // the login has ended
  if (!reply.ok) throw new Error(await reply.text());
  return reply.text();
}
const token = () => post("/token");

function Prices({ tenant }) {
  const { rows, stale, error } = useMirror("http://127.0.0.1:7680", token, tenant);
  const raise = async (id, button) => {
    button.disabled = true; // until the page shows the new price
    await post("/raise", id).then(receipt => receipts.wait(receipt)).finally(() => button.disabled = false);
  };
  const logOut = () => post("/logout").then(() => location.reload());
  if (!rows) return <p>{error?.message ?? "Loading"}</p>;
  return <>
    <p>{tenant}: {stale ? "may be out of date" : "live"} <button onClick={logOut}>Log out</button></p>
    <table><tbody>{[...rows.values()].map(row => row.data).sort((a, b) => a.id - b.id).map(({ id, eur }) =>
      <tr key={id}><td>{id}</td><td>{eur}</td><td><button onClick={event => raise(id, event.target)}>+1</button></td></tr>)}
    </tbody></table>
  </>;
}

const tenant = await (await fetch("/tenant")).text();
if (!tenant) await clear(); // the rows of the last user
createRoot(document.querySelector("main")).render(tenant ? <Prices tenant={tenant} /> :
  <form method="post" action="/login">
    <input name="tenant" placeholder="tenant" /> <input name="password" type="password" placeholder="password" />
    <button>Log in</button>
  </form>);
