// Computes highlights: the events that explain a violation, or the events related to the selected event.

import type { Finding } from "./data.ts";
import { NONE, type Run } from "./run.ts";

/** Highlight mode: direct cause and effects, causal chain, causal past, or causal future. */
export type Light = "direct" | "why" | "past" | "future";

/** Highlight level per event: 0 for none, 1 for highlighted, 2 for primary. */
export type Lit = Uint8Array;

/** Returns the index of the assertion to show first, preferring unexpected violations to expected ones. */
export function worst(run: Run): number {
  const all = run.result.properties;
  const broken = all.findIndex((finding) => !finding.fine && finding.violation);
  if (broken !== -1) return broken;
  const bad = all.findIndex((finding) => !finding.fine && finding.verdict === "violated");
  return bad !== -1 ? bad : all.findIndex((finding) => finding.violation);
}

/** Returns the event at which an assertion became violated or pending. */
export function since(run: Run, finding: Finding | undefined): number {
  return finding?.violation ? run.place(finding.violation.since_event) : NONE;
}

/** Highlights the events in a violation's explanation and their causal chains. */
export function story(run: Run, finding: Finding): Lit | null {
  const { violation } = finding;
  if (!violation) return null;
  const lit = new Uint8Array(run.count);
  const reasons = violation.why.map((reason) => (reason.event === null ? NONE : run.place(reason.event)));
  const told = [...reasons, since(run, finding), ...lastWords(run, finding)].filter((event) => event !== NONE);
  if (told.length === 0) return null;
  for (const event of told) {
    for (const cause of run.chain(event)) lit[cause] = Math.max(lit[cause], 1);
  }
  for (const event of told) lit[event] = 2;
  return lit;
}

/**
 * Returns the last delivery of each node involved in a safety violation. Such violations often involve several nodes, such as two nodes in
 * a critical section.
 */
function lastWords(run: Run, finding: Finding): number[] {
  const broken = since(run, finding);
  const nodes = new Set(finding.kind === "always" ? finding.violation?.nodes : []);
  const found = [];
  for (let event = broken; event >= 0 && nodes.size > 0; event--) {
    if (run.kindOf(event) === "deliver" && nodes.delete(run.node[event])) found.push(event);
  }
  return found;
}

/** Highlights the events related to `event` in the given mode. */
export function around(run: Run, event: number, light: Light): Lit {
  if (light === "past" || light === "future") {
    const lit = light === "past" ? run.past(event) : run.future(event);
    if (light === "past") for (const cause of run.chain(event)) lit[cause] = 2;
    lit[event] = 2;
    return lit;
  }
  const lit = new Uint8Array(run.count);
  const struck = run.struckBy(event).flatMap((one) => [run.cause[one], one]);
  const near = light === "why" ? run.chain(event) : [run.cause[event], ...run.group(event).flatMap((one) => [one, ...run.effects(one)]), ...struck];
  for (const other of near) if (other !== NONE) lit[other] = 2;
  lit[event] = 2;
  return lit;
}
