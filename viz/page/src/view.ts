// The view state: a plain value that holds the user's display options and can be encoded in a link.

import { failureOf, primaryAssertion } from "./failure.ts";
import { initialNodes, parseNodes, printNodes } from "./lanes.ts";
import { type HighlightMode, type Highlights, highlightFailure } from "./highlight.ts";
import { type Link, formatLink } from "./link.ts";
import type { Axis } from "./rows.ts";
import { LOCAL_KINDS, NONE, type Run } from "./run.ts";

/** Reports with more lines than this start with lower rows. */
const LONG_REPORT_LINES = 20;
/** Runs with at most this many events start with taller rows. */
const SHORT_RUN_EVENTS = 16;

/** Maximum width at which the panes are stacked and descriptions wrap, in pixels. */
export const PHONE_WIDTH_MAX = 900;

/** Row height at each zoom level, in pixels. */
export const ZOOM = [2, 4, 8, 16, 24, 36];

/** Display options for a run. */
export interface View {
  run: number;
  selected: number;
  highlight: HighlightMode;
  /** Index of the assertion whose violation is shown, or `NONE` for the panic, if any. */
  assertion: number;
  /** Whether non-highlighted events are collapsed. */
  only: boolean;
  axis: Axis;
  text: string;
  /** Hidden event types. */
  hidden: string[];
  /** Whether the events that concern only the links are shown. */
  linkTraffic: boolean;
  nodes: number[];
  zoom: number;
}

/** The number of nodes of a violation that get a lane before the nodes of its steps. */
const NAMED_NODES_MAX = 3;

/** Returns the initial view of a run, focused on its failure if it has one. */
export function initialView(run: Run, runIndex: number): View {
  const assertionIndex = primaryAssertion(run.result);
  const failure = failureOf(run, assertionIndex);
  const highlights = failure && highlightFailure(run, failure);
  const steps = failure?.steps.filter((it) => it.event !== NONE) ?? [];
  const [firstReported] = failure?.reported.lines.keys() ?? [];
  const preferred = [
    ...steps.map((it) => run.node[it.event]),
    ...(firstReported === undefined ? [] : [run.node[firstReported]]),
    ...(failure?.assertion?.violation?.nodes.slice(0, NAMED_NODES_MAX) ?? []),
    ...(highlights ? highlightedNodes(run, highlights) : []),
  ];
  const reportLines = failure?.reported.lines.size ?? 0;
  return {
    run: runIndex,
    selected: NONE,
    highlight: "direct",
    assertion: assertionIndex,
    only: reportLines > 0,
    axis: "order",
    text: "",
    hidden: LOCAL_KINDS,
    linkTraffic: false,
    nodes: initialNodes(run, preferred, reportLines > 0 ? lanesBesideText() : undefined),
    zoom: ZOOM.indexOf(initialRowHeight(run, reportLines)),
  };
}

/** Returns the number of lanes that leave room for the text of a report. */
function lanesBesideText(): number {
  return Math.max(6, Math.floor(innerWidth / 110));
}

function initialRowHeight(run: Run, reportLines: number): number {
  if (run.count <= SHORT_RUN_EVENTS || innerWidth <= PHONE_WIDTH_MAX) return 36;
  return reportLines > LONG_REPORT_LINES ? 16 : 24;
}

/** Returns the nodes with highlighted events, most recent first. */
function highlightedNodes(run: Run, highlights: Highlights): Set<number> {
  const nodes = new Set<number>();
  for (let event = run.count - 1; event >= 0; event--)
    if (highlights[event] !== 0) nodes.add(run.node[event]);
  return nodes;
}

/** Encodes a view as a link, omitting values that match the initial view. */
export function toLink(run: Run, view: View, initial: View): string {
  const ifChanged = <T>(now: T, before: T) => (now === before ? undefined : now);
  const selected = view.selected !== NONE;
  return formatLink({
    run: ifChanged(view.run, 0),
    event: selected ? run.id[view.selected] : undefined,
    highlight: selected ? view.highlight : undefined,
    assertion: ifChanged(view.assertion, initial.assertion),
    only: ifChanged(view.only, initial.only),
    axis: ifChanged(view.axis, initial.axis),
    text: ifChanged(view.text, ""),
    nodes: ifChanged(printNodes(view.nodes), printNodes(initial.nodes)),
    hidden: ifChanged(view.hidden.join(" "), initial.hidden.join(" ")),
    link_traffic: ifChanged(view.linkTraffic, initial.linkTraffic),
    of: run.result.fingerprint,
  });
}

/** Builds a view from a link, using the initial view for missing values. */
export function fromLink(run: Run, link: Partial<Link>, initial: View): View {
  return {
    ...initial,
    selected: link.event === undefined ? NONE : run.indexOf(link.event),
    highlight:
      (["direct", "chain", "past", "future"] as const).find((mode) => mode === link.highlight) ??
      initial.highlight,
    assertion: link.assertion ?? initial.assertion,
    only: link.only ?? initial.only,
    axis: link.axis === "time" ? "time" : initial.axis,
    text: link.text ?? "",
    nodes: link.nodes === undefined ? initial.nodes : parseNodes(link.nodes, run.nodes),
    hidden: link.hidden === undefined ? initial.hidden : link.hidden.split(" ").filter(Boolean),
    linkTraffic: link.link_traffic ?? initial.linkTraffic,
  };
}
