// Draws network partitions. Connected nodes share a box, and dropped messages end at its boundary.

import type { Partition } from "./data.ts";
import type { Scene } from "./scene.ts";
import type { Lanes } from "./lanes.ts";
import { NONE } from "./run.ts";

/** Cache of lane groups, which are looked up for every message that a partition drops. */
const groupCache = new WeakMap<Lanes, Map<Partition, (number | null)[]>>();

/** Returns each lane's group, or null if its node is unaffected or it holds hidden nodes from several groups. */
function groupsOf(lanes: Lanes, partition: Partition): (number | null)[] {
  const cached = groupCache.get(lanes) ?? new Map();
  groupCache.set(lanes, cached);
  const groups =
    cached.get(partition) ??
    lanes.node.map((node) => {
      if (node !== NONE) return partition.groups[node];
      const hidden = new Set(
        partition.groups.filter((_, other) => lanes.node[lanes.laneOf[other]] === NONE),
      );
      return hidden.size === 1 ? [...hidden][0] : null;
    });
  cached.set(partition, groups);
  return groups;
}

/** Draws a box around adjacent lanes of the same group, from `top` to `bottom`. */
export function drawPartition(
  ctx: CanvasRenderingContext2D,
  scene: Scene,
  partition: Partition,
  top: number,
  bottom: number,
): void {
  const { lanes, palette } = scene;
  const groups = groupsOf(lanes, partition);
  for (let first = 0, end; first < groups.length; first = end) {
    const group = groups[first];
    for (end = first + 1; end < groups.length && groups[end] === group;) end++;
    if (group === null) continue;
    const color = palette.groups[group % palette.groups.length];
    const [x, width] = [scene.left + first * scene.lane + 2.5, (end - first) * scene.lane - 5];
    ctx.beginPath();
    ctx.roundRect(x, top, width, Math.max(2, bottom - top), Math.min(6, (bottom - top) / 2));
    ctx.fillStyle = color;
    ctx.globalAlpha = 0.13;
    ctx.fill();
    ctx.globalAlpha = 0.75;
    ctx.strokeStyle = color;
    ctx.lineWidth = 1;
    ctx.stroke();
    ctx.globalAlpha = 1;
  }
}

/** Returns the position, in lanes from the left, at which a dropped message ends: the boundary of its sender's group. */
export function partitionBoundary(
  lanes: Lanes,
  partition: Partition,
  from: number,
  to: number,
): number {
  const groups = groupsOf(lanes, partition);
  const step = Math.sign(to - from);
  let lane = from;
  while (lane !== to && groups[lane] === groups[from]) lane += step;
  return step > 0 ? lane : lane + 1;
}
