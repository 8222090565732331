// Shows the spans of one request on a common time axis.

import type { RequestSpan } from "./data.ts";
import { formatCount, formatDuration, nodeName } from "./describe.ts";
import { byId, el } from "./dom.ts";
import { renderAxis } from "./metric_charts.ts";
import { NONE, type Run } from "./run.ts";

/** Maximum number of rows in a waterfall. */
const ROWS_MAX = 100;

type Row = RequestSpan & { event: number; node: number; start: number; end: number };
type Select = (event: number) => void;

function rowsOf(run: Run, isWanted: (span: RequestSpan, id: number) => boolean): Row[] {
  return (run.metadata.spans ?? [])
    .filter(([id, , span]) => isWanted(span, id))
    .map(([id, node, span, end]) => ({
      ...span,
      event: run.indexOf(id),
      node,
      start: end - span.duration_ns,
      end,
    }));
}

/** Returns whether an event ends a span of a request. */
export function endsSpan(run: Run, event: number): boolean {
  return rowsOf(run, (_, id) => id === run.id[event]).length > 0;
}

/** Renders the waterfall of the request of which `event` ends a span, or else of the slowest one. Offers some other requests. */
export function renderWaterfall(run: Run, event: number, select: Select): void {
  const all = rowsOf(run, (it) => it.parent === null)
    .filter((it) => it.event !== NONE)
    .sort((a, b) => a.event - b.event);
  const sorted = all.toSorted((a, b) => a.duration_ns - b.duration_ns);
  const [shown = sorted.at(-1)] = rowsOf(run, (_, id) => id === run.id[event]);
  const examples = Object.entries({
    Slowest: sorted.at(-1),
    Median: sorted[all.length >> 1],
    "First failed": all.find((it) => it.is_error),
  });
  const buttons = examples.flatMap(([name, row]) =>
    !row
      ? []
      : el(
          "button",
          {
            type: "button",
            "aria-pressed": row.request === shown?.request,
            on: { click: () => renderWaterfall(run, row.event, select) },
          },
          `${name} request `,
          el("small", {}, formatDuration(row.duration_ns)),
        ),
  );
  const count = el(
    "p",
    { class: "facts" },
    `${formatCount(all.length)} finished requests${run.metadata.window ? " in this excerpt" : ""}. Click a span to find it in the diagram.`,
  );
  byId("waterfall").replaceChildren(
    el("div", { class: "choice" }, ...buttons),
    ...(shown ? renderSpans(run, shown, select) : []),
    count,
  );
}

function renderSpans(run: Run, own: Row, select: Select): HTMLElement[] {
  const all = rowsOf(run, (it) => it.request === own.request).sort(
    (a, b) => a.start - b.start || b.event - a.event,
  );
  const rows = all.slice(0, ROWS_MAX);
  const [start, end] = [rows[0].start, Math.max(...rows.map((it) => it.end))];
  // A span has no parent if that parent never ended, for example because its node crashed.
  const parents = rows.map((row, index) => {
    const attempts = rows.slice(0, index).filter((it) => it.id === row.parent);
    return attempts.findLast((it) => it.node === row.node) ?? attempts.at(-1);
  });
  const render = (parent: Row | undefined, depth: number): HTMLElement[] =>
    rows
      .filter((_, index) => parents[index] === parent)
      .flatMap((row) => {
        const bar = el("i", { class: row.is_error ? "failed" : "" });
        [bar.style.marginLeft, bar.style.width] = [row.start - start, row.duration_ns].map(
          (it) => `${(100 * it) / (end - start || 1)}%`,
        );
        const label = el(
          "span",
          {},
          el("b", {}, run.metadata.roles?.[row.node] ?? nodeName(row.node)),
          ` ${row.description}`,
        );
        const duration = el("span", { class: "time" }, formatDuration(row.duration_ns));
        label.style.paddingLeft = `${depth * 0.7}em`;
        return [
          el(
            "li",
            {},
            el(
              "button",
              {
                type: "button",
                disabled: row.event === NONE,
                on: { click: () => select(row.event) },
              },
              label,
              el("span", {}, bar),
              duration,
            ),
          ),
          ...render(row, depth + 1),
        ];
      });
  const omitted =
    all.length > rows.length ? `, first ${ROWS_MAX} of ${formatCount(all.length)} spans` : "";
  const axis = el("div", { class: "waterfall-axis" }, renderAxis(end - start, innerWidth / 200));
  return [
    el("h3", {}, `Request ${own.request}, at ${formatDuration(start)}${omitted}`),
    axis,
    el("ol", { class: "waterfall" }, ...render(undefined, 0)),
  ];
}
