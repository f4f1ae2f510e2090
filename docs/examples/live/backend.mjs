// A backend with a login. It signs tokens and writes to the database; the page reads its rows from the gateway.
import { randomUUID } from "node:crypto";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { buildSync } from "esbuild";
import { SignJWT } from "jose";
import pg from "pg";

const secret = new TextEncoder().encode(process.env.SECRET), database = new pg.Pool(), logins = new Map();
const [script] = buildSync({ entryPoints: ["page.jsx"], bundle: true, format: "esm", jsx: "automatic", write: false }).outputFiles;
database.on("error", console.error);

function tokenFor(tenant) {
  return new SignJWT({ tenant, iss: "app", aud: "changeagent" })
    .setProtectedHeader({ alg: "HS256" }).setExpirationTime("5m").sign(secret);
}

async function raise(tenant, id) {
  const client = await database.connect();
  try {
    await client.query("BEGIN");
    await client.query("UPDATE price SET eur = eur + 1 WHERE tenant = $1 AND id = $2", [tenant, id]);
    const { rows } = await client.query("SELECT changeagent.receipt('price', $1)", [tenant]);
    await client.query("COMMIT");
    return rows[0].receipt;
  } finally {
    client.release(true); // which also rolls back after an error
  }
}

// In this example, all tenants have the password in the environment. Put your own login here.
function logIn(form, reply) {
  const login = randomUUID();
  if (process.env.PASSWORD && form.get("password") === process.env.PASSWORD) logins.set(login, form.get("tenant"));
  reply.writeHead(303, { "Location": "/", "Set-Cookie": `login=${login}; HttpOnly; SameSite=Strict` }).end();
}

async function serve(request, reply) {
  const login = /\blogin=([\w-]+)/.exec(request.headers.cookie ?? "")?.[1], tenant = logins.get(login);
  const send = (body, type = "plain") => reply.writeHead(200, { "Content-Type": `text/${type}; charset=utf-8` }).end(body);
  if (request.url === "/page.js") return send(script.text, "javascript");
  if (request.url === "/tenant") return send(tenant);
  if (request.method !== "POST") return send('<!doctype html><main></main><script type="module" src="/page.js"></script>', "html");
  if (request.url === "/login") return logIn(new URLSearchParams(await text(request)), reply);
  if (!tenant) return reply.writeHead(401).end();
  if (request.url === "/token") return send(await tokenFor(tenant));
  if (request.url === "/raise") return send(await raise(tenant, await text(request)));
  logins.delete(login);
  return send("");
}

createServer((request, reply) => serve(request, reply).catch(error => {
  console.error(error);
  reply.writeHead(500).end("the request has failed");
})).listen(8080, "127.0.0.1");
