/** Decides whether a watch may accept data from a node with a different history id, which means that the node's log was
 * restored.
 *
 * A single node that was restored by mistake looks like a restored cluster. So before a watch accepts a page of another
 * history, it checks whether another node still serves the watch's current history. The check is a linearizable `head`
 * request, because only a node with a leader can answer it. */
import { parseCursor } from "./codec.js";
import { Request, type Engine } from "./engine.js";
import type { Fields } from "./msgpack.js";

/** How long to wait for the other nodes: long enough for an election, or to reconnect. */
const SURVEY_MS = 3000;
const RESUME_HISTORY = [17, 25] as const;

/** Returns the history of the `cursor` or `resume` in a message, or an empty string if it has neither. */
export function historyIn({ cursor, resume }: Fields): string {
  return parseCursor(cursor ?? "")?.history ?? Buffer.from(resume?.subarray(...RESUME_HISTORY) ?? []).reverse().toString("hex");
}

/** Returns the slot (the index in engine.nodes) of a node that has a leader and serves `history`, or -1 if there is no
 * such node. The node in slot `except` is not asked. */
export async function findHistory(engine: Engine, ask: (request: Request) => Promise<Fields>, history: string,
  except: number): Promise<number> {
  const requests: Request[] = [];
  const probe = async (slot: number): Promise<number> => {
    const request = new Request("head", { consistency: "linearizable" }), node = engine.nodes[slot]!, { isGiven } = node;
    request.timeoutMs = request.patienceMs = SURVEY_MS;
    request.preferred = slot;
    request.pinned = true;
    request.isCall = false;
    const head = ask(request);
    // Starting a pinned request sets `isGiven`, which would keep the node in the list forever. Undo that.
    node.isGiven = isGiven;
    requests.push(request);
    if (historyIn(await head) !== history) throw new Error("the node has another history");
    return slot;
  };
  const slots = engine.nodes.flatMap((node, slot) => (slot === except || node.state === "foreign" || node.isObsolete ? [] : [slot]));
  const found = await Promise.any(slots.map(probe)).catch(() => -1);
  for (const request of requests) engine.cancel(request);
  return found;
}
