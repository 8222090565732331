// Computes highlights: the events that explain a failure, or the events related to the selected event.

import type { AssertionResult } from "./data.ts";
import { type Failure, namedEvents } from "./failure.ts";
import { NONE, type Run } from "./run.ts";

/** Highlight mode: direct cause and effects, causal chain, causal past, or causal future. */
export type HighlightMode = "direct" | "chain" | "past" | "future";

/** Highlight level per event: 0 for none, 1 for highlighted, 2 for primary. */
export type Highlights = Uint8Array;

/** Highlights the steps of a failure's explanation, the events that its violation refers to, and their causal chains. */
export function highlightFailure(
  run: Run,
  { assertion, explanation, late }: Failure,
): Highlights | null {
  const highlights = new Uint8Array(run.count);
  const rows = (explanation?.short.rows ?? [])
    .map((row) => run.indexOf(row.event ?? 0))
    .filter((event) => event !== NONE);
  const outputs = rows
    .flatMap((event) => run.effects(event))
    .filter((event) => run.kindOf(event) === "output");
  const named = namedEvents(run, assertion).map((it) => it.event);
  const keyEvents = [...rows, ...outputs, ...named, ...lastDeliveries(run, assertion)];
  if (keyEvents.length === 0) return null;
  for (const event of keyEvents) {
    for (const cause of run.chain(event)) highlights[cause] = Math.max(highlights[cause], 1);
  }
  for (const event of keyEvents) highlights[event] = 2;
  if (late !== NONE) highlights[run.sendOf(late)] = highlights[late] = 2;
  // A lost message of a key step is part of the explanation if a fault dropped it, or an
  // affected node missed it.
  const [steps, drop] = [new Set(keyEvents), run.metadata.kinds.indexOf("drop")];
  for (let event = 0; event < run.count; event++) {
    const send = run.kind[event] === drop ? run.sendOf(event) : NONE;
    if (
      send !== NONE &&
      steps.has(run.cause[send]) &&
      (run.fault[event] !== NONE || assertion?.violation?.nodes.includes(run.peer[send]))
    )
      [highlights[send], highlights[event]] = [highlights[send] || 1, 1];
  }
  return highlights;
}

/**
 * Returns the last delivery of each node involved in a safety violation. Such violations often involve several nodes, such as two nodes in
 * a critical section.
 */
function lastDeliveries(run: Run, assertion: AssertionResult | null): number[] {
  if (assertion?.kind !== "always" || !assertion.violation) return [];
  const violated = run.indexOf(assertion.violation.since_event);
  const nodes = new Set(assertion.violation.nodes);
  const found = [];
  for (let event = violated; event >= 0 && nodes.size > 0; event--) {
    if (run.kindOf(event) === "output" && nodes.delete(run.node[event])) found.push(event);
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
  const related =
    mode === "chain"
      ? run.chain(event)
      : [
          run.cause[event],
          ...run.group(event).flatMap((one) => [one, ...run.effects(one)]),
          ...affected,
        ];
  for (const other of related) if (other !== NONE) highlights[other] = 2;
  highlights[event] = 2;
  return highlights;
}
