// Computes highlights: the events that explain a failure, or the events related to the selected event.

import type { Failure } from "./failure.ts";
import { NONE, type Run } from "./run.ts";

/** Highlight mode: direct cause and effects, causal chain, causal past, or causal future. */
export type HighlightMode = "direct" | "chain" | "past" | "future";

/** Highlight level per event: 0 for none, 1 for highlighted, 2 for primary. */
export type Highlights = Uint8Array;

/** Highlights the events that the report of a failure shows or labels. */
export function highlightFailure(run: Run, { reported, steps }: Failure): Highlights | null {
  const labeled = steps.map((step) => step.event).filter((event) => event !== NONE);
  const events = [
    ...reported.lines.keys(),
    ...reported.copies.keys(),
    ...reported.drops,
    ...labeled,
  ];
  if (events.length === 0) return null;
  const highlights = new Uint8Array(run.count);
  for (const event of events) highlights[event] = 2;
  return highlights;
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
