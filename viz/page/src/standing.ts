// Property statuses and node states at each event, for runs that recorded them.

import type { State, Status, Stood } from "./data.ts";
import { NONE, type Run } from "./run.ts";

/** Event types that are inputs to a process. The resulting actions follow immediately and belong to the same step. */
const HEARD = ["request", "recv", "timer", "crash", "recover", "fault", "over", "join"];

/** Returns the index of the last change at or before an event, or -1. */
function last<T extends { event: number }>(changes: T[], id: number): number {
  let [low, high] = [0, changes.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (changes[middle].event <= id) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** Status and state changes of a run, grouped by assertion and by node. */
export class Standing {
  private readonly lights = new Map<string, Stood[]>();
  private readonly states = new Map<number, State[]>();

  constructor(private readonly run: Run) {
    for (const light of run.about.lights) add(this.lights, light.sentence, light);
    for (const state of run.about.states) add(this.states, state.node, state);
  }

  /** Returns an assertion's latest status change at or before an event, or undefined if there is none. */
  stood(sentence: string, event: number): Stood | undefined {
    const changes = this.lights.get(sentence) ?? [];
    return changes[last(changes, this.run.id[event])];
  }

  /** Returns the half-open event intervals in which an assertion was pending or violated. */
  trouble(sentence: string): { from: number; to: number; status: Status }[] {
    const changes = this.lights.get(sentence) ?? [];
    return changes.map((change, i) => ({
      from: this.run.place(change.event),
      to: i + 1 < changes.length ? this.run.place(changes[i + 1].event) : this.run.count,
      status: change.status,
    })).filter(({ from, status }) => from !== NONE && (status === "pending" || status === "violated"));
  }

  /** Returns the state of an event's node before and after the event, or null if it was not recorded. */
  state(event: number): { before: string; after: string } | null {
    const { run } = this;
    const changes = this.states.get(run.node[event]) ?? [];
    const now = last(changes, run.id[event]);
    if (now === -1) return null;
    const began = HEARD.includes(run.kindOf(event)) || run.cause[event] === NONE ? event : run.cause[event];
    const changed = now > 0 && changes[now].event >= run.id[began];
    const after = text(changes, now);
    return { before: changed ? text(changes, now - 1) : after, after };
  }
}

/** Reconstructs a state by applying the changes up to and including index `place`. */
function text(changes: State[], place: number): string {
  let lines: string[] = [];
  for (const { steps } of changes.slice(0, place + 1)) {
    let [next, at]: [string[], number] = [[], 0];
    for (const [stay, go, come] of steps) {
      next = next.concat(lines.slice(at, at + stay), come);
      at += stay + go;
    }
    lines = next.concat(lines.slice(at));
  }
  return lines.join("\n");
}

function add<K, V>(all: Map<K, V[]>, key: K, value: V): void {
  const some = all.get(key);
  if (some) some.push(value);
  else all.set(key, [value]);
}

/** A line of a diff: added, removed or unchanged. */
export interface Line {
  text: string;
  sign: "+" | "-" | " ";
}

/** Computes a line diff using the longest common subsequence. */
export function compare(before: string, after: string): Line[] {
  const [a, b] = [before.split("\n"), after.split("\n")];
  const width = b.length + 1;
  const common = new Uint16Array((a.length + 1) * width);
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      common[i * width + j] = a[i] === b[j] ? common[(i + 1) * width + j + 1] + 1
        : Math.max(common[(i + 1) * width + j], common[i * width + j + 1]);
    }
  }
  const lines: Line[] = [];
  for (let [i, j] = [0, 0]; i < a.length || j < b.length;) {
    if (i < a.length && j < b.length && a[i] === b[j]) {
      lines.push({ text: a[i++], sign: " " });
      j++;
    } else if (j >= b.length || i < a.length && common[(i + 1) * width + j] >= common[i * width + j + 1]) {
      lines.push({ text: a[i++], sign: "-" });
    } else {
      lines.push({ text: b[j++], sign: "+" });
    }
  }
  return lines;
}

/** Returns the changed lines and their ancestors in the outline. */
export function changes(lines: Line[]): Line[] {
  const kept = new Set<number>();
  const depth = (line: Line) => line.text.search(/\S|$/);
  lines.forEach((line, place) => {
    if (line.sign === " ") return;
    kept.add(place);
    for (let above = place - 1, least = depth(line); above >= 0 && least > 0; above--) {
      if (lines[above].sign !== " " || depth(lines[above]) >= least) continue;
      least = depth(lines[above]);
      kept.add(above);
    }
  });
  return lines.filter((_, place) => kept.has(place));
}
