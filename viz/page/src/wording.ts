// The panel's wording of causes and notes. Reports name fields of the scenario, such as `interleaving`, which a visitor has not seen.

import type { ExplanationNote, RunNote } from "./data.ts";
import { formatDuration } from "./describe.ts";

/** The words before a list of faults, by the kind of the note. */
const CAUSE_LABELS: Record<string, string> = {
  necessary_faults: "Cause",
  incidental_faults: "Involved, but not required",
  sufficient_faults: "One of several causes",
  candidate_faults: "Possible cause",
};

/** Returns the text of a note of an explanation. `describeFault` receives the ID of a fault. */
export function describeCause(
  { kind, faults, text }: ExplanationNote,
  describeFault: (id: string) => string,
): string {
  if (!faults || !Object.hasOwn(CAUSE_LABELS, kind)) return text;
  const causes = faults.flatMap((fault) => fault.crashes ?? describeFault(fault.id));
  return `${CAUSE_LABELS[kind]}: ${causes.join("; ")}.`;
}

/** Returns the text of a note of a run. */
export function describeNote(note: RunNote): string {
  const duration = formatDuration(note.duration_ns ?? 0);
  const excluded = note.excluded ? `; ${note.excluded}` : "";
  switch (note.kind) {
    case "held_message":
      return `the scenario delays ${note.message} beyond the network's latency${excluded}`;
    case "late_timer":
      return `the scenario delays a timer of ${note.node} by ${duration}${excluded}`;
    case "skipped_steps":
      return `${note.skipped} of the ${note.steps} steps that the scenario lists could not be taken, so this is a different run`;
    case "changed_steps":
      return `${note.changed} of the steps that the scenario lists had no exact match`;
    default:
      return note.text;
  }
}
