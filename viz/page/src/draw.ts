// Draws the lanes on the canvas between a diagram's timestamps and descriptions.

import { isArrow } from "./arrows.ts";
import type { Highlights } from "./highlight.ts";
import { historyOf } from "./history.ts";
import { drawPartition, partitionBoundary } from "./partitions.ts";
import { type Rows, eventsOf, topOf } from "./rows.ts";
import { NONE } from "./run.ts";
import type { Scene } from "./scene.ts";

/** Maximum number of arrows per frame. More would be indistinguishable. */
export const ARROWS_MAX = 3000;
/** Drop reasons that occur in transit. These drops are drawn between the lanes. */
const IN_TRANSIT_DROPS = [
  "lost",
  "sender crashed",
  "corrupted",
  "overflow",
  "partitioned",
  "forgery_rejected",
  "no channel",
  "too large",
];

/** Returns the position of an event, in pixels. */
export function positionOf(scene: Scene, event: number): { x: number; y: number } {
  const { run, rows, line, offset } = scene;
  const [x, peer] = [laneX(scene, run.node[event]), laneX(scene, run.peer[event])];
  const kind = run.kindOf(event);
  const isInTransit =
    kind === "hold" ||
    kind === "duplicate" ||
    kind === "corrupt" ||
    (kind === "drop" &&
      IN_TRANSIT_DROPS.includes(run.metadata.drop_reasons[run.dropReason[event]]));
  const partition = isInTransit && x !== peer ? run.partitionOf(run.fault[event]) : undefined;
  const { lanes, left, lane } = scene;
  return {
    x: partition
      ? left +
        lane *
          partitionBoundary(
            lanes,
            partition,
            lanes.laneOf[run.node[event]],
            lanes.laneOf[run.peer[event]],
          )
      : isInTransit
        ? (x + peer) / 2
        : x,
    y: (topOf(run, rows, event) + 0.5) * line - offset,
  };
}

/** Returns the x coordinate of the center of a node's lane. */
function laneX(scene: Scene, node: number): number {
  const lane = node === NONE ? 0 : scene.lanes.laneOf[node];
  return scene.left + (lane + 0.5) * scene.lane;
}

/** Draws the rows from `first` to `last`. */
export function draw(
  ctx: CanvasRenderingContext2D,
  scene: Scene,
  first: number,
  last: number,
): void {
  const { run, rows, lanes, palette } = scene;
  if (rows.event.length === 0) return;
  const [from, to] = [
    rows.first[first],
    last + 1 < rows.first.length ? rows.first[last + 1] - 1 : run.count - 1,
  ];
  drawFaults(ctx, scene, from, to);
  ctx.lineWidth = 1;
  ctx.strokeStyle = palette.faint;
  const end = Math.min(scene.height, bottom(scene));
  lanes.node.forEach((_, lane) => {
    const x = Math.round(scene.left + (lane + 0.5) * scene.lane) + 0.5;
    drawLine(ctx, x, 0, x, end);
    if (end < scene.height) drawLine(ctx, x - 4, end, x + 4, end);
  });
  drawUnmetIntervals(ctx, scene, from, to);
  drawDowntime(ctx, scene, from, to);
  drawDeadline(ctx, scene);
  const ends = scene.arrows.overlapping(from, to, ARROWS_MAX);
  const isHighlighted = (event: number) =>
    scene.highlights === null || scene.highlights[event] !== 0;
  // Draw highlighted items last, so that they are on top.
  for (const highlights of scene.highlights === null ? [true] : [false, true]) {
    for (const end of ends) {
      const start = run.cause[end];
      const isKeyArrow = isHighlighted(end) && (isHighlighted(start) || rows.visible[start] === 0);
      if (isKeyArrow === highlights) drawArrow(ctx, scene, end, highlights);
    }
  }
  if (scene.highlights !== null) drawLocalSteps(ctx, scene, first, last);
  for (const highlights of scene.highlights === null ? [true] : [false, true]) {
    for (let row = first; row <= last; row++) {
      const event = rows.event[row];
      if (event === NONE) drawCollapsedRow(ctx, scene, row);
      else if (isRowHighlighted(scene.highlights, rows, row) === highlights)
        drawMarker(ctx, scene, event, highlights);
    }
  }
}

/** Returns true if the row contains a highlighted event or there is no highlight. */
export function isRowHighlighted(highlights: Highlights | null, rows: Rows, row: number): boolean {
  return (
    highlights === null ||
    highlights[rows.event[row]] !== 0 ||
    eventsOf(rows, row).some((event) => highlights[event] !== 0)
  );
}

/** Returns the y coordinate of the end of the run. */
function bottom({ rows, line, offset }: Scene): number {
  return Math.round((rows.top[rows.event.length] + 0.5) * line - offset) + 0.5;
}

/** Draws bars beside the timestamps for the intervals in which the explained property was pending or violated. */
function drawUnmetIntervals(
  ctx: CanvasRenderingContext2D,
  scene: Scene,
  from: number,
  to: number,
): void {
  for (const interval of historyOf(scene.run).unmetIntervals(scene.assertionText)) {
    if (interval.from > to || interval.to < from) continue;
    const top = positionOf(scene, interval.from).y;
    const end = interval.to < scene.run.count ? positionOf(scene, interval.to).y : bottom(scene);
    ctx.fillStyle = interval.status === "violated" ? scene.palette.bad : scene.palette.unsure;
    ctx.fillRect(scene.left - 6, top, 3, end - top);
  }
}

/** Draws the deadline as a dashed line across the lanes. */
function drawDeadline(ctx: CanvasRenderingContext2D, scene: Scene): void {
  const { deadline } = scene.rows;
  if (!deadline) return;
  const y = Math.round((deadline.top + 0.5) * scene.line - scene.offset);
  ctx.strokeStyle = scene.palette.bad;
  ctx.lineWidth = 2;
  ctx.setLineDash([8, 4]);
  drawLine(ctx, scene.left, y, scene.left + scene.lanes.node.length * scene.lane, y);
  ctx.setLineDash([]);
}

function drawLine(
  ctx: CanvasRenderingContext2D,
  x: number,
  y: number,
  toX: number,
  toY: number,
): void {
  ctx.beginPath();
  ctx.moveTo(x, y);
  ctx.lineTo(toX, toY);
  ctx.stroke();
}

/** Shades the duration of each fault, on one lane or on all lanes. */
function drawFaults(ctx: CanvasRenderingContext2D, scene: Scene, from: number, to: number): void {
  const { run, lanes } = scene;
  for (const interval of run.intervals) {
    if (interval.down || interval.from > to || interval.to < from) continue;
    const top = positionOf(scene, interval.from).y;
    const end = interval.to < run.count ? positionOf(scene, interval.to).y : bottom(scene);
    const partition = run.partitionOf(interval.fault);
    if (partition) {
      drawPartition(ctx, scene, partition, top, end);
      continue;
    }
    ctx.fillStyle = scene.palette.shade;
    const wide = interval.node === NONE;
    const x = wide ? scene.left : laneX(scene, interval.node) - scene.lane / 2;
    ctx.fillRect(x, top, wide ? lanes.node.length * scene.lane : scene.lane, end - top);
  }
}

/** Draws a node's lane as a dotted line while the node is down. */
function drawDowntime(ctx: CanvasRenderingContext2D, scene: Scene, from: number, to: number): void {
  const { run, lanes, palette } = scene;
  for (const interval of run.intervals) {
    if (
      !interval.down ||
      interval.from > to ||
      interval.to < from ||
      lanes.node[lanes.laneOf[interval.node]] === NONE
    )
      continue;
    const x = Math.round(laneX(scene, interval.node)) + 0.5;
    const top = Math.max(-10, positionOf(scene, interval.from).y);
    const end = Math.min(
      scene.height,
      interval.to < run.count ? positionOf(scene, interval.to).y : bottom(scene),
    );
    ctx.strokeStyle = palette.paper;
    ctx.lineWidth = 3;
    drawLine(ctx, x, top, x, end);
    ctx.strokeStyle = palette.bad;
    ctx.lineWidth = 1;
    ctx.setLineDash([1, 5]);
    drawLine(ctx, x, top, x, end);
    ctx.setLineDash([]);
  }
}

/** Draws a message from its send event to its outcome. */
function drawArrow(
  ctx: CanvasRenderingContext2D,
  scene: Scene,
  end: number,
  highlights: boolean,
): void {
  const { run, rows, palette } = scene;
  const start = run.cause[end];
  if (rows.visible[start] === 0 && rows.visible[end] === 0) return;
  const [a, b] = [positionOf(scene, start), positionOf(scene, end)];
  const arrives = run.kindOf(end) === "recv";
  ctx.strokeStyle = !highlights
    ? palette.faint
    : !arrives
      ? palette.unsure
      : scene.highlights === null
        ? palette.muted
        : palette.accent;
  ctx.lineWidth = highlights && scene.highlights !== null ? 1.75 : 1;
  if (highlights && end === scene.late) [ctx.strokeStyle, ctx.lineWidth] = [palette.bad, 2.5];
  if (!arrives) ctx.setLineDash([4, 3]);
  if (Math.abs(a.x - b.x) < 1) {
    // The sender and receiver are the same node or share a lane.
    const bow = Math.min(14, scene.lane / 3);
    ctx.beginPath();
    ctx.moveTo(a.x, a.y);
    ctx.bezierCurveTo(a.x + bow, a.y, b.x + bow, b.y, b.x, b.y);
    ctx.stroke();
  } else {
    drawLine(ctx, a.x, a.y, b.x, b.y);
  }
  ctx.setLineDash([]);
  if (arrives && scene.line > 6 && Math.abs(a.x - b.x) >= 1) drawArrowhead(ctx, a, b);
}

/** Draws an arrowhead just before the marker of the receive event. */
function drawArrowhead(
  ctx: CanvasRenderingContext2D,
  a: { x: number; y: number },
  b: { x: number; y: number },
): void {
  const angle = Math.atan2(b.y - a.y, b.x - a.x);
  const tip = { x: b.x - 3 * Math.cos(angle), y: b.y - 3 * Math.sin(angle) };
  ctx.fillStyle = ctx.strokeStyle;
  ctx.beginPath();
  ctx.moveTo(tip.x, tip.y);
  for (const side of [-0.4, 0.4]) {
    ctx.lineTo(tip.x - 8 * Math.cos(angle + side), tip.y - 8 * Math.sin(angle + side));
  }
  ctx.fill();
}

/** Connects highlighted causes and effects within a lane. */
function drawLocalSteps(
  ctx: CanvasRenderingContext2D,
  scene: Scene,
  first: number,
  last: number,
): void {
  const { run, rows, highlights } = scene;
  ctx.strokeStyle = scene.palette.accent;
  ctx.lineWidth = 1.75;
  for (let row = first; row <= last; row++) {
    for (const event of rows.event[row] === NONE ? [] : eventsOf(rows, row)) {
      if (!highlights?.[event]) continue;
      for (const other of [run.cause[event], ...run.effects(event)]) {
        if (
          other === NONE ||
          !highlights[other] ||
          run.node[other] !== run.node[event] ||
          isArrow(run, Math.max(other, event))
        )
          continue;
        const [a, b] = [positionOf(scene, other), positionOf(scene, event)];
        drawLine(ctx, b.x, a.y, b.x, b.y);
      }
    }
  }
}

/** Draws an event's marker. The shape identifies the event type without relying on color. */
function drawMarker(
  ctx: CanvasRenderingContext2D,
  scene: Scene,
  event: number,
  highlights: boolean,
): void {
  const { run, palette } = scene;
  const { x, y } = positionOf(scene, event);
  const size = Math.min(4, Math.max(1, scene.line / 5));
  const color = (strong: string) => (highlights ? strong : palette.faint);
  const disc = (radius: number, fill: string, edge: string) => {
    ctx.beginPath();
    ctx.arc(x, y, radius, 0, 2 * Math.PI);
    ctx.fillStyle = fill;
    ctx.fill();
    ctx.strokeStyle = edge;
    ctx.lineWidth = Math.min(1.5, size / 2);
    ctx.stroke();
  };
  const cross = (radius: number, stroke: string, width: number) => {
    ctx.strokeStyle = stroke;
    ctx.lineWidth = width;
    drawLine(ctx, x - radius, y - radius, x + radius, y + radius);
    drawLine(ctx, x - radius, y + radius, x + radius, y - radius);
  };
  if (run.node[event] === NONE) {
    // The partition's boxes already show this event.
    if (run.partitionOf(run.fault[event])) return;
    ctx.strokeStyle = color(palette.unsure);
    ctx.lineWidth = 1.5;
    drawLine(ctx, scene.left, y, scene.left + scene.lanes.node.length * scene.lane, y);
    return;
  }
  switch (run.kindOf(event)) {
    case "output":
      return disc(1.1 * size, color(palette.good), color(palette.good));
    case "request":
      return disc(size, palette.paper, color(palette.text));
    case "crash":
    case "absent":
    case "panic":
      return cross(1.4 * size, color(palette.bad), 0.6 * size);
    case "recover":
    case "join":
      return disc(size, palette.paper, color(palette.bad));
    case "upgrade":
      return disc(size, color(palette.unsure), color(palette.bad));
    case "drop":
    case "skip":
      return cross(0.9 * size, color(palette.unsure), size / 2);
    case "fault":
    case "fault_end":
    case "hold":
    case "corrupt":
    case "duplicate":
      return disc(0.75 * size, color(palette.unsure), color(palette.unsure));
    case "send":
    case "recv":
      return disc(0.45 * size, color(palette.text), color(palette.text));
    default: {
      ctx.strokeStyle = color(palette.muted);
      ctx.lineWidth = 1.5;
      drawLine(ctx, x - size, y, x + size, y);
    }
  }
}

/** Draws a break in the lanes for a row of collapsed events. */
function drawCollapsedRow(ctx: CanvasRenderingContext2D, scene: Scene, row: number): void {
  const { rows, lanes, palette } = scene;
  const y = (rows.top[row] + 0.5) * scene.line - scene.offset;
  lanes.node.forEach((_, lane) => {
    const x = Math.round(scene.left + (lane + 0.5) * scene.lane);
    ctx.fillStyle = palette.paper;
    ctx.fillRect(x - 3, y - scene.line / 3, 7, (scene.line * 2) / 3);
    ctx.fillStyle = palette.muted;
    for (const step of [-4, 0, 4]) ctx.fillRect(x - 0.5, y + step - 0.5, 1.5, 1.5);
  });
}
