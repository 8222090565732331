// Finds the message arrows that cross the viewport, including those that start above it and end below it.

import { NONE, type Run } from "./run.ts";

const BLOCK = 256;

/** All arrows of a run, ordered by end event. */
export class Arrows {
  /** For each block of events, the earliest start of an arrow that ends in the block, or 0 if not yet computed. */
  private readonly earliest: Int32Array;
  private readonly run: Run;

  constructor(run: Run) {
    this.run = run;
    this.earliest = new Int32Array(Math.ceil(run.count / BLOCK));
  }

  /** Returns the end events of up to `limit` arrows that overlap the events from `first` to `last`. */
  overlapping(first: number, last: number, limit: number): number[] {
    const { run } = this;
    const found: number[] = [];
    const end = Math.min(run.count, last + run.maxArrowLength + 1);
    for (let i = first; i < end && found.length < limit;) {
      if (i > last && i % BLOCK === 0 && this.earliestOf(i / BLOCK) > last) {
        i += BLOCK;
        continue;
      }
      if (isArrow(run, i) && run.cause[i] <= last) found.push(i);
      i++;
    }
    return found;
  }

  private earliestOf(block: number): number {
    const { run, earliest } = this;
    if (earliest[block] !== 0) return earliest[block];
    const end = Math.min(run.count, (block + 1) * BLOCK);
    let minStart = run.count;
    for (let i = block * BLOCK; i < end; i++)
      if (isArrow(run, i)) minStart = Math.min(minStart, run.cause[i]);
    return (earliest[block] = minStart);
  }
}

/** Returns whether an arrow ends at this event. An arrow leads from each send to the message's outcome. */
export function isArrow(run: Run, event: number): boolean {
  const cause = run.cause[event];
  return (
    cause !== NONE &&
    run.peer[event] !== NONE &&
    run.node[cause] !== NONE &&
    run.kind[event] !== run.send
  );
}
