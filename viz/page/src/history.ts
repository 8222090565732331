// Property statuses and node states at each event, for runs that recorded them.

import type { StateChange, Status, StatusChange } from "./data.ts";
import { NONE, type Run } from "./run.ts";

/** Event types that are inputs to a process. The resulting actions follow immediately and belong to the same step. */
const INPUT_KINDS = ["request", "recv", "timer", "crash", "recover", "fault", "fault_end", "join"];

/** Returns the index of the last change at or before an event, or -1. */
function lastChangeIndex<T extends { event: number }>(changes: T[], id: number): number {
  let [low, high] = [0, changes.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (changes[middle].event <= id) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

const histories = new WeakMap<Run, History>();

/** Returns the history of a run. It is indexed on first use. */
export function historyOf(run: Run): History {
  const history = histories.get(run) ?? new History(run);
  histories.set(run, history);
  return history;
}

/** Status and state changes of a run, grouped by assertion and by node. */
class History {
  private readonly statusChanges = new Map<string, StatusChange[]>();
  private readonly states = new Map<number, StateChange[]>();
  private readonly run: Run;

  constructor(run: Run) {
    this.run = run;
    for (const change of run.metadata.status_changes)
      add(this.statusChanges, change.assertion, change);
    for (const state of run.metadata.states) add(this.states, state.node, state);
  }

  /** Returns an assertion's latest status change at or before an event, or undefined if there is none. */
  statusAt(assertion: string, event: number): StatusChange | undefined {
    const changes = this.statusChanges.get(assertion) ?? [];
    return changes[lastChangeIndex(changes, this.run.id[event])];
  }

  /** Returns the half-open event intervals in which an assertion was pending or violated. */
  unmetIntervals(assertion: string): { from: number; to: number; status: Status }[] {
    const changes = this.statusChanges.get(assertion) ?? [];
    return changes
      .map((change, i) => ({
        from: this.run.indexOf(change.event),
        to: i + 1 < changes.length ? this.run.indexOf(changes[i + 1].event) : this.run.count,
        status: change.status,
      }))
      .filter(
        ({ from, status }) => from !== NONE && (status === "pending" || status === "violated"),
      );
  }

  /** Returns the state of an event's node before and after the event, or null if it was not recorded. */
  stateAt(event: number): { before: string; after: string } | null {
    const { run } = this;
    const changes = this.states.get(run.node[event]) ?? [];
    const now = lastChangeIndex(changes, run.id[event]);
    if (now === -1 || run.id[event] >= (run.metadata.states_end ?? Infinity)) return null;
    const changed = now > 0 && changes[now].event >= run.id[stepStart(run, event)];
    const after = reconstructState(changes, now);
    return { before: changed ? reconstructState(changes, now - 1) : after, after };
  }
}

/** Returns the input whose handler produced an event. */
export function stepStart(run: Run, event: number): number {
  return INPUT_KINDS.includes(run.kindOf(event)) || run.cause[event] === NONE
    ? event
    : run.cause[event];
}

/** Reconstructs a state by applying the changes up to and including index `index`. */
function reconstructState(changes: StateChange[], index: number): string {
  let lines: string[] = [];
  for (const { steps } of changes.slice(0, index + 1)) {
    let [next, at]: [string[], number] = [[], 0];
    for (const [keep, remove, insert] of steps) {
      next = next.concat(lines.slice(at, at + keep), insert);
      at += keep + remove;
    }
    lines = next.concat(lines.slice(at));
  }
  return lines.join(", ");
}

function add<K, V>(all: Map<K, V[]>, key: K, value: V): void {
  const values = all.get(key);
  if (values) values.push(value);
  else all.set(key, [value]);
}

/** A line of a diff: added, removed or unchanged. */
export interface DiffLine {
  text: string;
  sign: "+" | "-" | " ";
}

/** Computes a line diff using the longest common subsequence. */
export function diffLines(before: string, after: string): DiffLine[] {
  const [a, b] = [before.split("\n"), after.split("\n")];
  const width = b.length + 1;
  const common = new Uint16Array((a.length + 1) * width);
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      common[i * width + j] =
        a[i] === b[j]
          ? common[(i + 1) * width + j + 1] + 1
          : Math.max(common[(i + 1) * width + j], common[i * width + j + 1]);
    }
  }
  const lines: DiffLine[] = [];
  for (let [i, j] = [0, 0]; i < a.length || j < b.length;) {
    if (i < a.length && j < b.length && a[i] === b[j]) {
      lines.push({ text: a[i++], sign: " " });
      j++;
    } else if (
      j >= b.length ||
      (i < a.length && common[(i + 1) * width + j] >= common[i * width + j + 1])
    ) {
      lines.push({ text: a[i++], sign: "-" });
    } else {
      lines.push({ text: b[j++], sign: "+" });
    }
  }
  return lines;
}

/** Returns the changed lines and their ancestors in the outline. */
export function changedLines(lines: DiffLine[]): DiffLine[] {
  const kept = new Set<number>();
  const depth = (line: DiffLine) => line.text.search(/\S|$/);
  lines.forEach((line, index) => {
    if (line.sign === " ") return;
    kept.add(index);
    for (let above = index - 1, minDepth = depth(line); above >= 0 && minDepth > 0; above--) {
      if (lines[above].sign !== " " || depth(lines[above]) >= minDepth) continue;
      minDepth = depth(lines[above]);
      kept.add(above);
    }
  });
  return lines.filter((_, index) => kept.has(index));
}
