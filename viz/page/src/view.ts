// The view state: a plain value that holds the user's display options and can be encoded in a link.

import { chosen, parseNodes, printNodes } from "./lanes.ts";
import { type Light, type Lit, story, worst } from "./light.ts";
import { type Link, print } from "./link.ts";
import type { Axis } from "./rows.ts";
import { LOCAL, NONE, type Run } from "./run.ts";

/** Runs with more events than this start with non-highlighted events collapsed. */
const FOLD_ABOVE = 60;
/** Row height at each zoom level, in pixels. */
export const ZOOM = [2, 4, 8, 16, 24, 32];

/** Display options for a run. */
export interface View {
  run: number;
  selected: number;
  light: Light;
  /** Index of the assertion whose violation is explained. */
  finding: number;
  /** Whether non-highlighted events are collapsed. */
  only: boolean;
  axis: Axis;
  text: string;
  /** Hidden event types. */
  hidden: string[];
  nodes: number[];
  zoom: number;
}

/** Returns the initial view of a run, focused on its failure if it has one. */
export function begin(run: Run, place: number): View {
  const finding = worst(run);
  const told = run.result.properties[finding];
  const lit = told ? story(run, told) : null;
  // Prefer nodes with highlighted events, then nodes named in the violation.
  const matter = [...(lit ? litNodes(run, lit) : []), ...(told?.violation?.nodes ?? [])];
  return {
    run: place, selected: NONE, light: "direct", finding, only: lit !== null && run.count > FOLD_ABOVE, axis: "time", text: "",
    hidden: LOCAL, nodes: chosen(run, matter), zoom: ZOOM.indexOf(24),
  };
}

/** Returns the nodes with highlighted events, most recent first. */
function litNodes(run: Run, lit: Lit): Set<number> {
  const nodes = new Set<number>();
  for (let event = run.count - 1; event >= 0; event--) if (lit[event] !== 0) nodes.add(run.node[event]);
  return nodes;
}

/** Encodes a view as a link, omitting values that match the initial view. */
export function toLink(run: Run, view: View, plain: View): string {
  const other = <T>(now: T, before: T) => (now === before ? undefined : now);
  const selected = view.selected !== NONE;
  return print({
    run: other(view.run, 0),
    event: selected ? run.id[view.selected] : undefined,
    light: selected ? view.light : undefined,
    finding: other(view.finding, plain.finding),
    only: other(view.only, plain.only),
    axis: other(view.axis, plain.axis),
    text: other(view.text, ""),
    nodes: other(printNodes(view.nodes), printNodes(plain.nodes)),
    hidden: other(view.hidden.join(" "), plain.hidden.join(" ")),
    of: run.result.fingerprint,
  });
}

/** Builds a view from a link, using the initial view for missing values. */
export function fromLink(run: Run, link: Partial<Link>, plain: View): View {
  return {
    ...plain,
    selected: link.event === undefined ? NONE : run.place(link.event),
    light: (["direct", "why", "past", "future"] as const).find((light) => light === link.light) ?? plain.light,
    finding: link.finding ?? plain.finding,
    only: link.only ?? plain.only,
    axis: link.axis === "order" ? "order" : plain.axis,
    text: link.text ?? "",
    nodes: link.nodes === undefined ? plain.nodes : parseNodes(link.nodes, run.nodes),
    hidden: link.hidden === undefined ? plain.hidden : link.hidden.split(" ").filter(Boolean),
  };
}
