/** Decides which reads of a checkpoint are signed for S3, and signs them (AWS Signature Version 4). The caller sends
 * the requests.
 *
 * A read is unsigned at first. After a 400, 401 or 403 it is repeated with a signature, but only for a trusted server
 * and never after a redirect: the URL comes from the cluster, and a signed request reveals the key id and the session
 * token. */
import { createHash, createHmac } from "node:crypto";
import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

type Environment = Readonly<Record<string, string | undefined>>;

export const BODY_MAX = 4096;

/** Matches only plain URLs, in which every URL parser finds the same host. */
const PLAIN_URL = /^(https?):\/\/([\w.-]+|\[[0-9a-f:.]+\])(?::(\d+))?(?:\/[^?#]*)?$/i;
const AWS_ORIGIN = /^https:\/\/(.+)\.amazonaws\.com:443$/;
const ENTITIES: Record<string, string> = { amp: "&", lt: "<", gt: ">", quot: '"', "#34": '"', apos: "'", "#39": "'" };

/** Returns SCHEME://HOST:PORT in lowercase, or an empty string. */
function originOf(url: string): string {
  const [, scheme, host, port] = PLAIN_URL.exec(url) ?? [];
  return scheme ? `${scheme}://${host}:${Number(port ?? (scheme.toLowerCase() === "https" ? 443 : 80))}`.toLowerCase() : "";
}

/** True if the URL has the scheme, host and port of AWS_ENDPOINT_URL or AWS_ENDPOINT_URL_S3, or matches
 * https://NAME.amazonaws.com. */
export function isTrusted(url: string, environment: Environment): boolean {
  const origin = originOf(url), endpoints = [environment.AWS_ENDPOINT_URL ?? "", environment.AWS_ENDPOINT_URL_S3 ?? ""];
  return origin !== "" && (endpoints.map(originOf).includes(origin) || AWS_ORIGIN.test(origin));
}

/** Returns the settings of the profile in the config or credentials file, with their names in uppercase. */
function readProfile(environment: Environment, file: "config" | "credentials"): Environment {
  const settings: Record<string, string> = {}, profile = environment.AWS_PROFILE || "default";
  const path = file === "config" ? environment.AWS_CONFIG_FILE : environment.AWS_SHARED_CREDENTIALS_FILE;
  const isTitle = (line: string): boolean => file === "credentials" || line.startsWith("[default]")
    ? line.startsWith(`[${profile}]`) : /^\[profile [ "']*(.*?)[ "']*\]/.exec(line)?.[1] === profile;
  let text: string, isInside = false;
  try {
    text = readFileSync(path || join(homedir(), ".aws", file), "utf8");
  } catch {
    return {};
  }
  let commandIndent = Infinity; // lines that are indented further continue the command
  for (const raw of text.split("\n")) {
    const line = raw.trim(), indent = raw.search(/\S/);
    if (!line || /^[#;]/.test(line)) continue;
    if (indent > commandIndent && !line.startsWith("[")) settings.CREDENTIAL_PROCESS += ` ${line}`;
    else commandIndent = Infinity;
    if (line.startsWith("[")) isInside = isTitle(line);
    const [, name, value = ""] = /^(credential_process)\s*=\s*(.*)/i.exec(line) ?? /^(\w+)\s*=\s*(\S*)/.exec(line) ?? [];
    if (isInside && name) settings[name.toUpperCase()] = value;
    if (isInside && name?.toUpperCase() === "CREDENTIAL_PROCESS") commandIndent = indent;
  }
  return settings;
}

/** Returns the region in an AWS host name, or an empty string. The region is the last label before the domain, as in
 * s3.eu-north-1 and s3-eu-west-1. */
function regionInHost(url: string): string {
  const label = AWS_ORIGIN.exec(originOf(url))?.[1]!.split(".").at(-1)!.replace(/^s3-/, "") ?? "";
  return label.split("-").length > 2 ? label : "";
}

/** Percent-encodes an ASCII path as S3 does when it computes the signature. */
function encodePath(path: string): string {
  return path.replace(/%([0-9a-f]{2})/gi, (_, digits: string) => String.fromCharCode(parseInt(digits, 16)))
    .replace(/[^\w/.~-]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`);
}

function element(body: string, name: string, sizeMax: number): string {
  const text = new RegExp(`<${name}>([^<]*)`).exec(body)?.[1] ?? "";
  return text.replace(/&(amp|lt|gt|quot|apos|#34|#39);/g, (_, entity: string) => ENTITIES[entity]!).replace(/[^ -~]/g, " ").slice(0, sizeMax);
}

/** Formats an S3 error reply. Only Code and Message are shown. The rest of the body can repeat the request, including
 * its session token. */
export function describeError(status: number, body: string, advice: string): string {
  const code = element(body, "Code", 63), message = element(body, "Message", 199);
  return `the server answered with status ${status}${code && ` (${code}${message && `: ${message}`})`}${advice && `; ${advice}`}`;
}

/** The state of one read, which determines the URL and the signature of its next request. */
export class S3Read {
  url: URL;
  /** The region to sign for; empty if the request is not signed. */
  region = "";
  /** If the server denied the unsigned request and it cannot be retried with a signature, this says why. */
  advice = "";
  /** If not empty, a credential_process command. The caller must run it, and pass the result to setKeys() before the
   * next request. */
  command = "";
  #keys: Environment = {};
  #wasRedirected = false;
  #isRegionCorrected = false;

  constructor(private readonly address: string, private readonly environment: Environment) {
    this.url = new URL(address);
  }

  redirect(location: string): void {
    this.url = new URL(location, this.url);
    this.region = "";
    this.#wasRedirected = true;
  }

  /** Handles an error reply. Returns true if the caller should send the request again. */
  retry(status: number, body: string): boolean {
    if (this.region) return status === 400 && this.#correctRegion(body);
    if (![400, 401, 403].includes(status)) return false; // some stores report a missing signature with 400
    this.#keys = this.environment.AWS_ACCESS_KEY_ID ? this.environment : readProfile(this.environment, "credentials");
    if (!this.#keys.AWS_ACCESS_KEY_ID)
      this.command = this.#keys.CREDENTIAL_PROCESS || readProfile(this.environment, "config").CREDENTIAL_PROCESS || "";
    this.advice = this.#whyNotSigned();
    if (this.advice) return false;
    this.url.pathname = encodePath(this.url.pathname);
    this.region = regionInHost(this.address) || this.environment.AWS_REGION || this.environment.AWS_DEFAULT_REGION || "us-east-1";
    if (/^[\w.-]+$/.test(this.region)) return true;
    this.region = "";
    this.advice = "AWS_REGION or AWS_DEFAULT_REGION must be the name of a region, without whitespace";
    return false;
  }

  setKeys(keys: Environment): void {
    this.#keys = keys;
    this.command = "";
  }

  /** Returns the headers that sign the request; none if it is not signed. */
  headers(now: Date): Record<string, string> {
    if (!this.region) return {};
    const { AWS_ACCESS_KEY_ID: keyId, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token } = this.#keys;
    const date = now.toISOString().replace(/[-:]|\.\d+/g, ""), scope = `${date.slice(0, 8)}/${this.region}/s3/aws4_request`;
    // The signature requires the headers to be sorted by name.
    const headers: Record<string, string> =
      { host: this.url.host, "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": date };
    if (token) headers["x-amz-security-token"] = token;
    const names = Object.keys(headers).join(";"), lines = Object.entries(headers).map(([name, value]) => `${name}:${value}`);
    const request = ["GET", this.url.pathname, "", ...lines, "", names, "UNSIGNED-PAYLOAD"].join("\n");
    const text = ["AWS4-HMAC-SHA256", date, scope, createHash("sha256").update(request).digest("hex")].join("\n");
    let key: Buffer = Buffer.from(`AWS4${secret}`);
    for (const part of [...scope.split("/"), text]) key = createHmac("sha256", key).update(part).digest();
    return { ...headers, authorization: `AWS4-HMAC-SHA256 Credential=${keyId}/${scope}, SignedHeaders=${names}, Signature=${key.toString("hex")}` };
  }

  #whyNotSigned(): string {
    const { AWS_ACCESS_KEY_ID: keyId = "", AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token = "" } = this.#keys;
    if (this.#wasRedirected) return "requests are not signed after a redirect";
    if (!this.command && !(keyId && secret))
      return "a private bucket needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment, " +
        "or a profile with keys in ~/.aws/credentials or credential_process";
    if (![keyId, token].every((value) => /^[ -~]{0,8192}$/.test(value)))
      return "AWS_ACCESS_KEY_ID and AWS_SESSION_TOKEN must each be one line of at most 8192 ASCII characters";
    return isTrusted(this.address, this.environment) ? "" : "the request was not signed, because AWS_ENDPOINT_URL does not name this server";
  }

  #correctRegion(body: string): boolean {
    const region = element(body, "Region", 63);
    if (this.#isRegionCorrected || region === this.region || !/^[\w-]+$/.test(region)) return false;
    this.region = region;
    this.#isRegionCorrected = true;
    return true;
  }
}
