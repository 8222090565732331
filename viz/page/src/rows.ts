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
  /** The first event of each row. `collapsed` holds the number of collapsed events in each row. */
  first: Int32Array;
  collapsed: Int32Array;
  /** The top of each row, followed by that of the end of the run, in units of the base row height. */
  top: Float64Array;
  /** The row of each event, or the next row if the event has none. */
  rowOf: Int32Array;
  /** Whether each event is visible, rather than collapsed or filtered out. */
  visible: Uint8Array;
  /** The duration of the truncated idle period that precedes each row, in nanoseconds, or 0. */
  idle: Float64Array;
  /** The position of the deadline, which occupies the height of a row between two rows or below the end of the run. */
  deadline: { at: number; top: number; idle: number } | null;
}

/**
 * Lays out the events in `shown`. If `only` is given, consecutive events outside it are collapsed into one row. The events after the time
 * `deadline` are placed below that deadline. Each of the `copies` shares the row of an earlier event.
 */
export function rows(
  run: Run,
  shown: Uint8Array,
  only: Uint8Array | null,
  axis: Axis,
  deadline: number | null = null,
  copies: ReadonlyMap<number, number> = new Map(),
): Rows {
  let count = 0;
  for (let i = 0; i < shown.length; i++) count += shown[i];
  const [event, first, collapsed] = [
    new Int32Array(count),
    new Int32Array(count),
    new Int32Array(count),
  ];
  const [rowOf, visible] = [new Int32Array(run.count), new Uint8Array(run.count)];
  const expanded = only && includeMulticasts(run, only);
  const isLate = (event: number) => deadline !== null && run.at[event] > deadline;
  count = 0;
  for (let i = 0; i < run.count; i++) {
    rowOf[i] = count;
    if (shown[i] === 0) continue;
    const original = copies.get(i);
    if (original !== undefined && visible[original] !== 0) {
      [visible[i], rowOf[i]] = [1, rowOf[original]];
      continue;
    }
    if (expanded === null || expanded[run.firstSend[i]] !== 0) {
      visible[i] = 1;
      // A multicast occupies one row.
      if (
        count > 0 &&
        event[count - 1] !== NONE &&
        run.firstSend[event[count - 1]] === run.firstSend[i]
      ) {
        rowOf[i] -= 1;
        continue;
      }
      event[count] = i;
    } else if (count > 0 && event[count - 1] === NONE && isLate(first[count - 1]) === isLate(i)) {
      collapsed[count - 1] += 1;
      rowOf[i] -= 1;
      continue;
    } else {
      event[count] = NONE;
      collapsed[count] = 1;
    }
    first[count] = i;
    count += 1;
  }
  return positionRows(
    run,
    {
      event: event.subarray(0, count),
      first: first.subarray(0, count),
      collapsed: collapsed.subarray(0, count),
      rowOf,
      visible,
    },
    axis,
    deadline,
  );
}

/** Extends `only` so that each multicast is either fully shown or fully collapsed. */
function includeMulticasts(run: Run, only: Uint8Array): Uint8Array {
  const all = only.slice();
  for (let i = 0; i < run.count; i++) if (only[i] !== 0) all[run.firstSend[i]] = 1;
  return all;
}

/** Returns the rows with more height for some of them, which `extra` gives in units of the base row height. */
export function stretch(rows: Rows, extra: ReadonlyMap<number, number>): Rows {
  if (extra.size === 0) return rows;
  const top = rows.top.slice();
  let [added, aboveDeadline] = [0, 0];
  for (let row = 0; row < top.length; row++) {
    top[row] += added;
    added += extra.get(row) ?? 0;
    if (rows.deadline && rows.top[row] < rows.deadline.top) aboveDeadline = added;
  }
  const deadline = rows.deadline && { ...rows.deadline, top: rows.deadline.top + aboveDeadline };
  return { ...rows, top, deadline };
}

/** Returns the visible events in a row. */
export function eventsOf(rows: Rows, row: number): number[] {
  const events = [];
  const end = row + 1 < rows.first.length ? rows.first[row + 1] : rows.rowOf.length;
  for (let event = rows.first[row]; event < end; event++)
    if (rows.visible[event] !== 0 && rows.rowOf[event] === row) events.push(event);
  return events;
}

/** Returns the vertical position of an event. A hidden event is placed at a nearby row, but never across the deadline. */
export function topOf(run: Run, rows: Rows, event: number): number {
  const top = rows.top[Math.min(rows.rowOf[event], rows.event.length - 1)];
  const { deadline } = rows;
  if (!deadline) return top;
  return run.at[event] <= deadline.at
    ? Math.min(top, deadline.top - 0.5)
    : Math.max(top, deadline.top + 0.5);
}

/** Computes the vertical position of each row. */
function positionRows(
  run: Run,
  lines: Omit<Rows, "top" | "idle" | "deadline">,
  axis: Axis,
  deadlineAt: number | null,
): Rows {
  const { first } = lines;
  const count = first.length;
  const idle = new Float64Array(count);
  const top = new Float64Array(count + 1);
  const unit = axis === "time" ? timePerRow(run, first) : Infinity;
  let deadline: Rows["deadline"] = null;
  let bottom = 0;
  let previous: number | null = null;
  const place = (at: number) => {
    const elapsed = at - (previous ?? at);
    const placed = {
      at,
      top: bottom + Math.min(GAP_MAX, elapsed / unit),
      idle: elapsed / unit > GAP_MAX ? elapsed : 0,
    };
    bottom = placed.top + 1;
    previous = at;
    return placed;
  };
  for (let row = 0; row < count; row++) {
    const at = run.at[first[row]];
    if (deadlineAt !== null && at > deadlineAt) deadline ??= place(deadlineAt);
    ({ top: top[row], idle: idle[row] } = place(at));
  }
  if (deadlineAt !== null && deadlineAt <= run.endTime) deadline ??= place(deadlineAt);
  top[count] = bottom;
  // An idle system cannot meet a deadline, so its run can end earlier.
  if (deadlineAt !== null) deadline ??= { at: deadlineAt, top: bottom + 1, idle: 0 };
  return { ...lines, top, idle, deadline };
}

/** Returns the duration that maps to a one-row gap: two thirds of the median nonzero time between rows. */
function timePerRow(run: Run, first: Int32Array): number {
  const gaps = [];
  const step = Math.max(1, Math.floor(first.length / 10_000));
  for (let row = step; row < first.length; row += step) {
    const elapsed = run.at[first[row]] - run.at[first[row - 1]];
    if (elapsed > 0) gaps.push(elapsed);
  }
  gaps.sort((a, b) => a - b);
  return (gaps[gaps.length >> 1] ?? 1) / 1.5;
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
