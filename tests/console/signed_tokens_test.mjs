// The console where its users are: on a node with credentials, over TLS, and with an issuer whose keys are at a URL.

import assert from "node:assert/strict";
import { generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { BIN, eventually, run, World } from "./world.mjs";

const ISSUER = "https://login.test";
const encode = value => Buffer.from(JSON.stringify(value)).toString("base64url");

// Returns the address of the console, the server of the key set, and a function that signs a tenant's token.
async function startSite(world) {
  const [cert, key] = ["cert.pem", "key.pem"].map(name => `${world.dir}/${name}`), pair = generateKeyPairSync("ed25519");
  await run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test",
    "-addext", "subjectAltName=IP:127.0.0.1", "-out", cert, "-keyout", key);
  const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) }, (_, response) =>
    response.end(JSON.stringify({ keys: [pair.publicKey.export({ format: "jwk" })] })));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const output = await run(`${BIN}/changeagent-gateway`, "--new-token", "app/{tenant}", "--read-keys", "shop/{tenant}/",
    "--write-keys", "shop/{tenant}/", "--history", "--jwks", `https://127.0.0.1:${server.address().port}/`,
    "--jwks-ca", cert, "--claim", `iss=${ISSUER}`, "--claim", "aud=console");
  writeFileSync(`${world.dir}/tokens`, output.match(/^line for the file: (.*)/m)[1]);
  const { url } = await world.startGateway(...await world.startWithCredentials(), "--tokens", `${world.dir}/tokens`,
    "--tls-cert", cert, "--tls-key", key);

  function tokenOf(tenant, seconds = 600) {
    const text = [{ alg: "EdDSA" }, { iss: ISSUER, aud: "console", sub: tenant, tenant, exp: Date.now() / 1000 + seconds }].map(encode).join(".");
    return `${text}.${sign(null, Buffer.from(text), pair.privateKey).toString("base64url")}`;
  }
  return { url, server, tokenOf };
}

async function signIn(tab, token) {
  await tab.field("Token").fill(token);
  await tab.button("Sign in").click();
}

// Replaces the token of the page by one that has expired, which the gateway rejects at the next request.
const expire = (tab, token) => tab.page.evaluate(text => {
  for (const name of Object.keys(globalThis.sessionStorage)) globalThis.sessionStorage.setItem(name, text);
}, token);

export async function only_a_draft_outlives_a_token_and_only_for_its_owner({ tab }) {
  const world = new World(), { url, server, tokenOf } = await startSite(world);
  const write = (...words) => world.command("--credentials", `${world.dir}/ca/operator.cred`, "put", "--key", ...words);
  const loseToken = async draft => {
    await tab.visit("keys", { key: "shop/acme/password" }, url);
    await tab.button("Show and edit").click();
    await tab.field("Value").fill(draft);
    await expire(tab, tokenOf("acme", -100));
    await tab.page.locator("form[data-unsaved]").evaluate(form => form.requestSubmit());
    await tab.see("The token has expired");
  };
  try {
    await write("shop/acme/password", "--header", "changeagent-private=true", "hunter1");
    await write("shop/acme/neighbor", "1");
    await write("shop/zeta/price", "2");
    await tab.visit("keys", {}, url);
    await signIn(tab, tokenOf("acme"));
    await tab.see("app/acme", tab.page.getByRole("banner"));

    await loseToken("my draft");
    await tab.see("Your draft below is kept");
    await tab.page.keyboard.type("!");
    assert.equal(await tab.field("Value").inputValue(), "my draft!", "the focus has moved");
    assert.doesNotMatch(await tab.page.content(), /hunter|neighbor/);
    await signIn(tab, tokenOf("acme"));
    await tab.see("app/acme", tab.page.getByRole("banner"));
    await tab.button("Save").click();
    await tab.see("Saved as change");

    await loseToken("canceled");
    await tab.button("Cancel").click();
    await tab.field("Value").waitFor({ state: "detached" });
    assert.doesNotMatch(await tab.page.content(), /draft!|acme/);
    await signIn(tab, tokenOf("acme"));
    await tab.see("app/acme", tab.page.getByRole("banner"));

    await loseToken("not for others");
    await signIn(tab, tokenOf("zeta"));
    await tab.link("price").waitFor();
    assert.equal(await tab.main.locator("textarea").count(), 0);
    assert.doesNotMatch(await tab.page.content() + tab.page.url(), /acme|password/);
    await tab.page.goBack();
    await tab.page.goBack();
    await tab.link("price").waitFor();
    await eventually(async () => assert.doesNotMatch(await tab.page.content() + tab.page.url(), /acme|password/));
    await tab.button("Sign out").click();
  } finally {
    server.close();
    await world.close(true);
  }
}
