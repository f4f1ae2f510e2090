// Table columns for the puts (atomic writes of one or more changes) that GET /puts and GET /rollouts return.

import { h } from "./dom.js";
import { number } from "./format.js";
import { reasonOf, writerOf } from "./version.js";
import { time } from "./widgets.js";

export const idsOf = ({ firstId, lastId }) => firstId === lastId ? String(lastId) : `${firstId}–${lastId}`;

export const TIME_COLUMN = { title: "Time (UTC)", look: "tight", cell: put => time(put._ts) };
export const KEYS_COLUMN = { title: "Keys", look: "number tight", isLabeled: true, cell: ({ count, deleted }) =>
  [number(count), deleted > 0 && h("span.quiet", ` (${number(deleted)} deleted)`)] };
export const WRITER_COLUMN = { title: "Writer", look: "wrap", isLabeled: true, cell: put => writerOf(put) || h("span.quiet", "anonymous") };
export const MESSAGE_COLUMN = { title: "Message", look: "wrap whole", cell: reasonOf };
