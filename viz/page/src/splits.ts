// Draws network partitions. Connected nodes share a box, and dropped messages end at its boundary.

import type { Split } from "./data.ts";
import type { Scene } from "./draw.ts";
import type { Lanes } from "./lanes.ts";
import { NONE } from "./run.ts";

/** Cache of lane groups, which are looked up for every message that a partition drops. */
const known = new WeakMap<Lanes, Map<Split, (number | null)[]>>();

/** Returns each lane's group, or null if its node is unaffected or it holds hidden nodes from several groups. */
function groupsOf(lanes: Lanes, split: Split): (number | null)[] {
  const before = known.get(lanes) ?? new Map();
  known.set(lanes, before);
  const groups = before.get(split) ?? lanes.node.map((node) => {
    if (node !== NONE) return split.groups[node];
    const hidden = new Set(split.groups.filter((_, other) => lanes.node[lanes.of[other]] === NONE));
    return hidden.size === 1 ? [...hidden][0] : null;
  });
  before.set(split, groups);
  return groups;
}

/** Draws a box around adjacent lanes of the same group, from `top` to `bottom`. */
export function boxes(ink: CanvasRenderingContext2D, scene: Scene, split: Split, top: number, bottom: number): void {
  const { lanes, inks } = scene;
  const groups = groupsOf(lanes, split);
  for (let first = 0, end; first < groups.length; first = end) {
    const group = groups[first];
    for (end = first + 1; end < groups.length && groups[end] === group;) end++;
    if (group === null) continue;
    const colour = inks.sides[group % inks.sides.length];
    const [x, width] = [scene.left + first * scene.lane + 2.5, (end - first) * scene.lane - 5];
    ink.beginPath();
    ink.roundRect(x, top, width, Math.max(2, bottom - top), Math.min(6, (bottom - top) / 2));
    ink.fillStyle = colour;
    ink.globalAlpha = 0.13;
    ink.fill();
    ink.globalAlpha = 0.75;
    ink.strokeStyle = colour;
    ink.lineWidth = 1;
    ink.stroke();
    ink.globalAlpha = 1;
  }
}

/** Returns the position, in lanes from the left, at which a dropped message ends: the boundary of its sender's group. */
export function wall(lanes: Lanes, split: Split, from: number, to: number): number {
  const groups = groupsOf(lanes, split);
  const step = Math.sign(to - from);
  let lane = from;
  while (lane !== to && groups[lane] === groups[from]) lane += step;
  return step > 0 ? lane : lane + 1;
}
