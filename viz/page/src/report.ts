// The steps of the text report, placed at their events. The report selects and words them.

import type { Explanation, ExplanationRow } from "./data.ts";
import { NONE, type Run } from "./run.ts";

/** The report's text for one event. */
export interface ReportLine {
  /** Whether the line continues a step. */
  isEffect: boolean;
  node: string | null;
  text: string;
  notes: string[];
}

/** The events of a report's steps. */
export interface ReportedEvents {
  lines: Map<number, ReportLine>;
  /** The further copies of a message, each with the send whose line describes it. */
  copies: Map<number, number>;
  drops: number[];
}

/** Returns the rows that the text report shows. */
export function reportRows(explanation: Explanation | null): ExplanationRow[] {
  if (!explanation) return [];
  return explanation.is_small ? explanation.long.rows : explanation.short.rows;
}

/** Finds the events of some rows in a run. */
export function locateRows(run: Run, rows: ExplanationRow[]): ReportedEvents {
  const located: ReportedEvents = { lines: new Map(), copies: new Map(), drops: [] };
  for (const row of rows) {
    if (row.event === null) continue;
    const repetitions = typeof row.kind === "object" ? row.kind.repeating : null;
    const described = repetitions === null ? undefined : located.lines.get(run.indexOf(row.event));
    const line = described ?? addRow(run, row, located);
    if (repetitions !== null) {
      line?.notes.push(`this step occurs ${repetitions} times, and still repeats at the end`);
    }
  }
  return located;
}

/**
 * Adds the lines of a row, and returns the last one. A part without a recorded event of its own,
 * such as a message that waits in its link, continues the nearest line.
 */
function addRow(run: Run, row: ExplanationRow, located: ReportedEvents): ReportLine | undefined {
  const recorded = (ids: number[]): number[] =>
    ids.map((id) => run.indexOf(id)).filter((event) => event !== NONE);
  const parts = row.effects.map((effect, index) => ({
    text: `→ ${effect}`,
    events: recorded(row.effect_events?.[index] ?? []),
  }));
  if (row.text !== "") parts.unshift({ text: row.text, events: recorded([row.event ?? 0]) });
  let last: ReportLine | undefined;
  let pending: string[] = [];
  for (const { text, events } of parts) {
    const [event, ...copies] = events;
    for (const copy of copies) located.copies.set(copy, event);
    if (event !== undefined && !located.lines.has(event)) {
      last = {
        isEffect: last !== undefined,
        node: row.node,
        text: [...pending, text].join(" "),
        notes: [],
      };
      located.lines.set(event, last);
      pending = [];
    } else if (last) {
      last.text += ` ${text}`;
    } else {
      pending.push(text);
    }
  }
  last?.notes.push(...row.notes);
  located.drops.push(...recorded(row.drop_events ?? []));
  return last;
}
