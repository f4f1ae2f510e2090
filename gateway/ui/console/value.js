// Shows the bytes of a value as text, formatted JSON or a hex dump.

import { h, replace } from "./dom.js";
import { size } from "./format.js";
import { formatJson, jsonError } from "./json.js";
import { isSecret } from "./version.js";

// Only this many bytes are shown until the user asks for the rest, because laying out a large value takes seconds.
const SHOWN_BYTES = 64 << 10;

const hexDigits = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, "0"));

function rowsOf(bytes, width) {
  return Array.from({ length: Math.ceil(bytes.length / width) }, (_, row) => bytes.subarray(row * width, (row + 1) * width));
}

// Decodes the bytes as UTF-8. Returns null if they are invalid, or contain control characters other than tabs and line
// breaks.
export function toText(bytes) {
  if (bytes.some(byte => byte < 32 && byte !== 9 && byte !== 10 && byte !== 13)) return null;
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return null;
  }
}

export const toHex = bytes => rowsOf(bytes, 16).map(row => hexDigits(row).join(" ")).join("\n");

export function fromHex(text) {
  const digits = text.replace(/\s/g, "");
  if (/[^0-9a-f]/i.test(digits) || digits.length % 2 !== 0)
    throw new Error("The value is not valid hex. Write each byte as two digits, as in 00 ff 1a.");
  return Uint8Array.from(digits.match(/../g) ?? [], pair => parseInt(pair, 16));
}

function hexDump(bytes) {
  const width = matchMedia("(max-width: 44rem)").matches ? 8 : 16;
  return rowsOf(bytes, width).map((row, at) => [
    (at * width).toString(16).padStart(6, "0"),
    hexDigits(row).join(" ").padEnd(3 * width - 1),
    String.fromCharCode(...row.map(byte => byte >= 32 && byte < 127 ? byte : 46)),
  ].join("  ")).join("\n");
}

function download(bytes, name) {
  const url = URL.createObjectURL(new Blob([bytes], { type: "application/octet-stream" }));
  h("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60000);
}

function openViewer(bytes, fileName) {
  const text = toText(bytes), isJson = text !== null && jsonError(text) === "";
  const formats = {
    ...isJson && { JSON: limit => formatJson(text, limit) },
    Text: limit => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes.subarray(0, limit)),
    Hex: limit => hexDump(bytes.subarray(0, limit)),
  };
  const body = h("div");
  const buttons = Object.keys(formats).map(name => h("button", { type: "button", onclick: () => show(name) }, name));
  let limit = SHOWN_BYTES;

  function show(format) {
    const showAll = () => {
      limit = Infinity;
      show(format);
      body.firstChild.focus();
    };
    for (const button of buttons) button.setAttribute("aria-pressed", button.textContent === format);
    replace(body,
      bytes.length === 0 ? h("p.empty", "The value is empty.") :
        h(`pre.value.${format.toLowerCase()}`, { tabindex: 0, role: "group", "aria-label": "Value" },
          formats[format](bytes.length > limit ? limit : Infinity)),
      bytes.length > limit &&
        h("p.quiet", "Only the beginning is shown. ", h("button.small", { type: "button", onclick: showAll }, "Show all")));
  }

  show(isJson ? "JSON" : text !== null ? "Text" : "Hex");
  return h("div.stack",
    h("div.bar", h("div.segments", { role: "group", "aria-label": "Format" }, buttons),
      h("span.quiet.grow", size(bytes.length)),
      h("button.small", { type: "button", onclick: () => download(bytes, fileName) }, "Download")),
    body);
}

export const hasSecret = (change, bytes) => isSecret(change, new TextDecoder().decode(bytes));

// Renders `bytes`, the data of `change`. A private value is added to the DOM only when the user asks to see it.
export function valueViewer(change, bytes, fileName) {
  if (!hasSecret(change, bytes)) return openViewer(bytes, fileName);
  const show = () => {
    replace(viewer, openViewer(bytes, fileName));
    viewer.focus();
  };
  const viewer = h("div", { tabindex: -1 },
    h("p.empty", "This value is private. ", h("button.small", { type: "button", onclick: show }, "Show the value")));
  return viewer;
}
