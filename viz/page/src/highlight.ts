// Computes highlights: the events that explain a violation, or the events related to the selected event.

import type { AssertionResult } from "./data.ts";
import { NONE, type Run } from "./run.ts";

/** Highlight mode: direct cause and effects, causal chain, causal past, or causal future. */
export type HighlightMode = "direct" | "chain" | "past" | "future";

/** Highlight level per event: 0 for none, 1 for highlighted, 2 for primary. */
export type Highlights = Uint8Array;

/** Returns the index of the assertion to show first, preferring unexpected violations to expected ones. */
export function primaryAssertion(run: Run): number {
  const all = run.result.properties;
  const violated = all.findIndex((assertion) => !assertion.as_expected && assertion.violation);
  if (violated !== -1) return violated;
  const failed = all.findIndex((assertion) => !assertion.as_expected && assertion.verdict === "violated");
  return failed !== -1 ? failed : all.findIndex((assertion) => assertion.violation);
}

/** Returns the event at which an assertion became violated or pending. */
export function violationStart(run: Run, assertion: AssertionResult | undefined): number {
  return assertion?.violation ? run.indexOf(assertion.violation.since_event) : NONE;
}

/** Highlights the events in a violation's explanation and their causal chains. */
export function highlightViolation(run: Run, assertion: AssertionResult): Highlights | null {
  const { violation } = assertion;
  if (!violation) return null;
  const highlights = new Uint8Array(run.count);
  const reasons = violation.explanation.map((reason) => (reason.event === null ? NONE : run.indexOf(reason.event)));
  const keyEvents = [...reasons, violationStart(run, assertion), ...lastDeliveries(run, assertion)].filter((event) => event !== NONE);
  if (keyEvents.length === 0) return null;
  for (const event of keyEvents) {
    for (const cause of run.chain(event)) highlights[cause] = Math.max(highlights[cause], 1);
  }
  for (const event of keyEvents) highlights[event] = 2;
  // A message that a key step sent to an affected node and that was lost is part of the explanation.
  const [steps, drop] = [new Set(keyEvents), run.metadata.kinds.indexOf("drop")];
  for (let event = 0; event < run.count; event++) {
    const send = run.kind[event] === drop ? run.sendOf(event) : NONE;
    if (send !== NONE && steps.has(run.cause[send]) && violation.nodes.includes(run.peer[send])) [highlights[send], highlights[event]] = [highlights[send] || 1, 1];
  }
  return highlights;
}

/**
 * Returns the last delivery of each node involved in a safety violation. Such violations often involve several nodes, such as two nodes in
 * a critical section.
 */
function lastDeliveries(run: Run, assertion: AssertionResult): number[] {
  const violated = violationStart(run, assertion);
  const nodes = new Set(assertion.kind === "always" ? assertion.violation?.nodes : []);
  const found = [];
  for (let event = violated; event >= 0 && nodes.size > 0; event--) {
    if (run.kindOf(event) === "deliver" && nodes.delete(run.node[event])) found.push(event);
  }
  return found;
}

/** Highlights the events related to `event` in the given mode. */
export function highlightRelated(run: Run, event: number, mode: HighlightMode): Highlights {
  if (mode === "past" || mode === "future") {
    const highlights = mode === "past" ? run.past(event) : run.future(event);
    if (mode === "past") for (const cause of run.chain(event)) highlights[cause] = 2;
    highlights[event] = 2;
    return highlights;
  }
  const highlights = new Uint8Array(run.count);
  const affected = run.affectedBy(event).flatMap((one) => [run.cause[one], one]);
  const related = mode === "chain" ? run.chain(event) : [run.cause[event], ...run.group(event).flatMap((one) => [one, ...run.effects(one)]), ...affected];
  for (const other of related) if (other !== NONE) highlights[other] = 2;
  highlights[event] = 2;
  return highlights;
}
