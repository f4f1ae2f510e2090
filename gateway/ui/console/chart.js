// A small line chart of one metric over time.

import { h, svg } from "./dom.js";
import { duration } from "./format.js";

const WIDTH = 300, HEIGHT = 56, SPAN_MIN_MS = 10000;

// Splits the points into line segments. A point without a value leaves a gap between two segments.
function segmentsOf(points) {
  /** @type {object[][]} */
  const segments = [[]];
  for (const point of points) {
    if (point.value === null) segments.push([]);
    else segments[segments.length - 1].push(point);
  }
  return segments.filter(segment => segment.length > 0);
}

// `points` are {ms, value}, oldest first. `format` turns a value into text with its unit.
export function chart({ title, points, format }) {
  const end = points.at(-1)?.ms ?? 0, span = Math.max(end - (points[0]?.ms ?? 0), SPAN_MIN_MS);
  const peak = Math.max(0, ...points.map(point => point.value ?? 0)), latest = points.at(-1)?.value ?? null;
  const x = point => (WIDTH * (1 - (end - point.ms) / span)).toFixed(1);
  const y = point => (HEIGHT - 2 - (HEIGHT - 6) * point.value / (peak || 1)).toFixed(1);
  const shapes = segmentsOf(points).map(segment => {
    const line = `M${segment.map(point => `${x(point)},${y(point)}`).join("L")}h0`;
    return [svg("path", { class: "area", d: `${line}V${HEIGHT}H${x(segment[0])}Z` }), svg("path", { class: "line", d: line })];
  });
  return h("figure.card.chart",
    h("figcaption", h("span.quiet", title), h("strong", latest === null ? "–" : format(latest))),
    svg("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" }, shapes),
    h("p.bar.quiet.fine", h("span.grow", `last ${duration(span / 1000)}`),
      points.some(point => point.value !== null) && h("span", `peak ${format(peak)}`)));
}
