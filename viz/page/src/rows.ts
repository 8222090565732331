// Row layout: assigns events to rows and positions the rows, as a pure function of the run and the view.

import { NONE, type Run } from "./run.ts";

/** Row spacing: even, or by elapsed time. */
export type Axis = "order" | "time";

/** Maximum gap for elapsed time, in rows. Longer gaps are truncated and labeled with their duration. */
const GAP_MAX = 3;

/** The rows, from top to bottom. */
export interface Rows {
  /** The event of each row (for a multicast, the first send), or `NONE` for a row of collapsed events. */
  event: Int32Array;
  /** The first event of each row. `folded` holds the number of collapsed events in each row. */
  first: Int32Array;
  folded: Int32Array;
  /** The top of each row, followed by the bottom of the last row, in units of the base row height. */
  top: Float64Array;
  /** The row of each event, or the next row if the event has none. */
  line: Int32Array;
  /** Whether each event is visible, rather than collapsed or filtered out. */
  own: Uint8Array;
  /** Whether a truncated idle period precedes each row. */
  cut: Uint8Array;
}

/** Lays out the events in `shown`. If `only` is given, consecutive events outside it are collapsed into one row. */
export function rows(run: Run, shown: Uint8Array, only: Uint8Array | null, axis: Axis): Rows {
  let count = 0;
  for (let i = 0; i < shown.length; i++) count += shown[i];
  const [event, first, folded] = [new Int32Array(count), new Int32Array(count), new Int32Array(count)];
  const [line, own] = [new Int32Array(run.count), new Uint8Array(run.count)];
  const wanted = only && together(run, only);
  count = 0;
  for (let i = 0; i < run.count; i++) {
    line[i] = count;
    if (shown[i] === 0) continue;
    if (wanted === null || wanted[run.lead[i]] !== 0) {
      own[i] = 1;
      // A multicast occupies one row.
      if (count > 0 && event[count - 1] !== NONE && run.lead[event[count - 1]] === run.lead[i]) {
        line[i] -= 1;
        continue;
      }
      event[count] = i;
    } else if (count > 0 && event[count - 1] === NONE) {
      folded[count - 1] += 1;
      line[i] -= 1;
      continue;
    } else {
      event[count] = NONE;
      folded[count] = 1;
    }
    first[count] = i;
    count += 1;
  }
  // Collapsing a single event saves no space.
  for (let row = 0; row < count; row++) {
    if (folded[row] !== 1) continue;
    [event[row], folded[row]] = [first[row], 0];
    own[first[row]] = 1;
  }
  return placed(run, { event: event.subarray(0, count), first: first.subarray(0, count), folded: folded.subarray(0, count), line, own }, axis);
}

/** Extends `only` so that each multicast is either fully shown or fully collapsed. */
function together(run: Run, only: Uint8Array): Uint8Array {
  const all = only.slice();
  for (let i = 0; i < run.count; i++) if (only[i] !== 0) all[run.lead[i]] = 1;
  return all;
}

/** Returns the visible events in a row. */
export function eventsOf(rows: Rows, row: number): number[] {
  const events = [];
  const end = row + 1 < rows.first.length ? rows.first[row + 1] : rows.line.length;
  for (let event = rows.first[row]; event < end; event++) if (rows.own[event] !== 0 && rows.line[event] === row) events.push(event);
  return events;
}

/** Computes the vertical position of each row. */
function placed(run: Run, lines: Omit<Rows, "top" | "cut">, axis: Axis): Rows {
  const { first } = lines;
  const count = first.length;
  const cut = new Uint8Array(count + 1);
  const top = new Float64Array(count + 1);
  const unit = axis === "time" ? usual(run, first) : Infinity;
  for (let row = 1; row <= count; row++) {
    let gap = row < count ? (run.at[first[row]] - run.at[first[row - 1]]) / unit : 0;
    if (gap > GAP_MAX) {
      gap = GAP_MAX;
      cut[row] = 1;
    }
    top[row] = top[row - 1] + 1 + gap;
  }
  return { ...lines, top, cut };
}

/** Returns the duration that maps to a one-row gap: two thirds of the median nonzero time between rows. */
function usual(run: Run, first: Int32Array): number {
  const passed = [];
  const step = Math.max(1, Math.floor(first.length / 10_000));
  for (let row = step; row < first.length; row += step) {
    const took = run.at[first[row]] - run.at[first[row - 1]];
    if (took > 0) passed.push(took);
  }
  passed.sort((a, b) => a - b);
  return (passed[passed.length >> 1] ?? 1) / 1.5;
}

/** Returns the row at a vertical position, given in units of the base row height. */
export function rowAt(rows: Rows, height: number): number {
  let [low, high] = [0, rows.event.length];
  while (low + 1 < high) {
    const middle = (low + high) >> 1;
    if (rows.top[middle] <= height) low = middle;
    else high = middle;
  }
  return low;
}
