// Shows the spans of one request on a common time axis.

import type { RequestSpan } from "./data.ts";
import { formatCount, formatDuration, nodeName } from "./describe.ts";
import { el } from "./dom.ts";
import { NONE, type Run } from "./run.ts";

/** Maximum number of rows in a waterfall. */
const ROWS_MAX = 100;

type Row = RequestSpan & { event: number; node: number; start: number; end: number };
type Select = (event: number) => void;

function rowsOf(run: Run, isWanted: (span: RequestSpan, id: number) => boolean): Row[] {
  return (run.metadata.spans ?? []).filter(([id, , span]) => isWanted(span, id))
    .map(([id, node, span, end]) => ({ ...span, event: run.indexOf(id), node, start: end - span.duration_ns, end }));
}

/** Renders links to some representative requests. */
export function renderRequests(run: Run, select: Select): HTMLElement[] {
  const all = rowsOf(run, (it) => it.parent === null).filter((it) => it.event !== NONE).sort((a, b) => a.event - b.event);
  const sorted = all.toSorted((a, b) => a.duration_ns - b.duration_ns);
  const examples = Object.entries({ "Median": sorted[all.length >> 1], "Slowest": sorted.at(-1), "First failed": all.find((it) => it.is_error) });
  const items = examples.flatMap(([name, row]) => !row ? [] : el("li", {},
    el("button", { type: "button", on: { click: () => select(row.event) } }, el("span", { class: "time" }, formatDuration(row.duration_ns)), `${name} request`)));
  const title = `Waterfalls (${formatCount(all.length)} finished requests${run.metadata.window ? " in this excerpt" : ""})`;
  return items.length === 0 ? [] : [el("section", {}, el("h3", {}, title), el("ul", { class: "related" }, ...items))];
}

/** Renders the waterfall of the request of which `event` ends a span. */
export function renderWaterfall(run: Run, event: number, select: Select): HTMLElement[] {
  const [own] = rowsOf(run, (_, id) => id === run.id[event]);
  if (!own) return [];
  const all = rowsOf(run, (it) => it.request === own.request).sort((a, b) => a.start - b.start || b.event - a.event);
  const rows = all.slice(0, ROWS_MAX);
  const [start, end] = [rows[0].start, Math.max(...rows.map((it) => it.end))];
  // A span has no parent if that parent never ended, for example because its node crashed.
  const parents = rows.map((row, index) => {
    const attempts = rows.slice(0, index).filter((it) => it.id === row.parent);
    return attempts.findLast((it) => it.node === row.node) ?? attempts.at(-1);
  });
  const render = (parent: Row | undefined, depth: number): HTMLElement[] => rows.filter((_, index) => parents[index] === parent).flatMap((row) => {
    const bar = el("i", { class: row.is_error ? "failed" : "" });
    [bar.style.marginLeft, bar.style.width] = [row.start - start, row.duration_ns].map((it) => `${(99 * it) / (end - start || 1)}%`);
    const label = el("span", {}, `${run.metadata.roles?.[row.node] ?? nodeName(row.node)} ${row.description} `, el("small", {}, formatDuration(row.duration_ns)));
    label.style.paddingLeft = `${depth * 0.5}em`;
    return [el("li", {}, el("button", { type: "button", disabled: row.event === NONE, on: { click: () => select(row.event) } }, label, bar)), ...render(row, depth + 1)];
  });
  const omitted = all.length > rows.length ? `, first ${ROWS_MAX} of ${formatCount(all.length)} spans` : "";
  return [el("h3", {}, `Request ${own.request}${omitted}`), el("ol", { class: "waterfall" }, ...render(undefined, 0))];
}
