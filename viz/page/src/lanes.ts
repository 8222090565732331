// Assigns nodes to lanes. Hidden nodes share one lane, so every arrow has both endpoints.

import { NONE, type Run } from "./run.ts";

/** Maximum number of nodes for which all lanes are shown by default. */
const LANES_MAX = 24;

/** The lanes from left to right. */
export interface Lanes {
  /** The node of each lane, or `NONE` for the shared lane, which comes last. */
  node: number[];
  /** The lane of each node. */
  laneOf: Int32Array;
  /** Number of nodes in the shared lane. */
  others: number;
}

/** Creates one lane per given node, plus a shared lane for any other nodes. */
export function lanes(run: Run, nodes: number[]): Lanes {
  const others = run.nodes - nodes.length;
  const laneOf = new Int32Array(run.nodes).fill(nodes.length);
  nodes.forEach((node, lane) => (laneOf[node] = lane));
  return { node: others > 0 ? [...nodes, NONE] : nodes, laneOf, others };
}

/**
 * Returns the initially visible nodes. Runs that have `room` for them show all nodes. Larger runs take nodes from `preferred` in order, then the earliest active
 * nodes. Crashing or being absent does not count as activity.
 */
export function initialNodes(
  run: Run,
  preferred: Iterable<number>,
  room: number = LANES_MAX,
): number[] {
  if (run.nodes <= Math.min(room, LANES_MAX))
    return Array.from({ length: run.nodes }, (_, node) => node);
  const count = Math.min(room - 1, LANES_MAX / 2);
  const selected = new Set<number>();
  const take = (node: number) => node !== NONE && selected.size < count && selected.add(node);
  for (const node of preferred) take(node);
  const { node } = run;
  const isActivity = run.metadata.kinds.map((kind) => kind !== "crash" && kind !== "absent");
  for (let event = 0; event < run.count && selected.size < count; event++)
    if (isActivity[run.kind[event]]) take(node[event]);
  return [...selected].sort((a, b) => a - b);
}

/** Returns the visible nodes with the first hidden ones. */
export function withMoreNodes(run: Run, nodes: number[]): number[] {
  const all = Array.from({ length: run.nodes }, (_, node) => node);
  const hidden = all.filter((node) => !nodes.includes(node));
  return [...nodes, ...hidden.slice(0, LANES_MAX / 2)].sort((a, b) => a - b);
}

/** Parses a node list such as `0, 2, 5-8`, ignoring invalid entries. */
export function parseNodes(text: string, count: number): number[] {
  const all = new Set<number>();
  for (const part of text.split(/[\s,]+/)) {
    const range = /^n?(\d+)(?:(?:-|–|\.\.)n?(\d+))?$/.exec(part);
    if (!range) continue;
    const from = Number(range[1]);
    for (let node = from; node <= Math.min(Number(range[2] ?? from), count - 1); node++)
      all.add(node);
  }
  return [...all].sort((a, b) => a - b);
}

/** Formats a node list. The inverse of `parseNodes`. */
export function printNodes(nodes: number[]): string {
  const parts: string[] = [];
  for (let i = 0; i < nodes.length; i++) {
    const from = i;
    while (nodes[i + 1] === nodes[i] + 1) i++;
    parts.push(i - from > 1 ? `${nodes[from]}-${nodes[i]}` : nodes.slice(from, i + 1).join(", "));
  }
  return parts.join(", ");
}
