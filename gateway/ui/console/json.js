// Handles JSON values as text, because JSON.parse would round large numbers, and reorder or drop members.

const STRING = String.raw`"[^"\\]*(?:\\.[^"\\]*)*"`;
const TOKENS = new RegExp(String.raw`${STRING}|[{}[\],:]|[^\s{}[\],:"]+`, "g");
const INDENT_MAX = 32;
const opens = token => token === "{" || token === "[";
const closes = token => token === "}" || token === "]";

// Returns why the text is not JSON, or "" if it is.
export function jsonError(text) {
  try {
    JSON.parse(text);
    return "";
  } catch (error) {
    return error.message;
  }
}

// Pretty-prints valid JSON, changing only its whitespace. Returns at most `limit` characters.
export function formatJson(text, limit = Infinity) {
  let depth = 0, previous = "", result = "";
  for (const [token] of text.matchAll(TOKENS)) {
    if (result.length >= limit) break;
    if (closes(token)) depth--;
    if (previous === "," || opens(previous) !== closes(token)) result += "\n" + "  ".repeat(Math.min(depth, INDENT_MAX));
    result += token === ":" ? ": " : token;
    if (opens(token)) depth++;
    previous = token;
  }
  return result.slice(0, limit);
}

// Parses a reply of the gateway. The `data` of each change is returned as `data_text`, exactly as it was sent.
export function parseReply(text) {
  const parents = []; // for each open bracket, the name of the member that it belongs to
  let name = "", previous = "", result = "", copied = 0;
  let data = /** @type {{depth: number, name: number, start: number} | null} */ (null);
  for (const { 0: token, index } of text.matchAll(TOKENS)) {
    if (data?.depth === parents.length && (token === "," || token === "}")) {
      result += `${text.slice(copied, data.name)}"data_text":${JSON.stringify(text.slice(data.start, index))}`;
      copied = index;
      data = null;
    }
    if (opens(token)) parents.push(previous === ":" ? name : "");
    else if (closes(token)) parents.pop();
    else if (token === ":") name = previous;
    if (!data && token === ":" && name === '"data"' && parents.at(-1) !== '"headers"')
      data = { name: index - name.length, start: index + 1, depth: parents.length };
    previous = token;
  }
  return JSON.parse(result + text.slice(copied));
}
