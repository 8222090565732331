// Draws one frame of the animation, and the bands that show each node's phases along the whole run.

import { nodeName } from "./describe.ts";
import { type Point, extentOf } from "./layout.ts";
import { type FaultInterval, NONE } from "./run.ts";
import type { Palette } from "./scene.ts";
import type { Timeline } from "./timeline.ts";

/** Up to this many nodes are labeled with their states. */
export const LABELED_NODES_MAX = 16;
/** On a topology of up to this many nodes, messages are as large as between labeled nodes. */
const DOTTED_NODES_MAX = 100;
/** Up to this many messages in flight are labeled. */
const LABELED_MESSAGES_MAX = 4;
/** The smallest radius of a node that shows its name, in pixels. */
const NAMED_RADIUS_MIN = 13;

/** On a canvas that is lower than this, labels are beside their nodes and take up to `SIDE_LABEL_WIDTH`, in pixels. */
const [STACKED_HEIGHT_MIN, SIDE_LABEL_WIDTH] = [340, 190];

/** The position of a node, or of the message that an event sent, in CSS pixels. */
export interface Target {
  kind: "node" | "message";
  index: number;
  point: Point;
}

/** A canvas and its size in CSS pixels. */
export interface Surface {
  ctx: CanvasRenderingContext2D;
  width: number;
  height: number;
  palette: Palette;
}

/** Returns the color of a phase. */
export function phaseColor({ phases }: Timeline, palette: Palette, phase = ""): string {
  const index = phases.indexOf(phase);
  // Successive multiples of the golden angle are distinct hues.
  return index === -1 ? palette.wash : (palette.groups[index] ?? `hsl(${index * 137.5} 50% 55%)`);
}

/** Draws the system after `event`, at a time before the next event. Returns the objects that it has drawn. */
export function drawFrame(
  surface: Surface,
  timeline: Timeline,
  positions: Point[],
  event: number,
  time: number,
): Target[] {
  const [{ ctx, width, height, palette }, { run }] = [surface, timeline];
  const isLabeled = run.nodes <= LABELED_NODES_MAX;
  const radius = isLabeled
    ? Math.min(22, Math.max(15, Math.min(width, height) / 24))
    : Math.max(1, Math.min(run.metadata.edges ? 16 : 9, height / 4 / Math.sqrt(run.nodes)));
  const hasSideLabels = isLabeled && height < STACKED_HEIGHT_MIN && width > 3 * SIDE_LABEL_WIDTH;
  const labelRoom = hasSideLabels ? [SIDE_LABEL_WIDTH + radius, radius + 12] : [64, radius + 58];
  const [marginX, marginY] = isLabeled ? labelRoom : [radius + 8, radius + 8];
  const [rx, ry] = [width / 2 - marginX, height / 2 - marginY];
  // A topology keeps its proportions.
  const [extentX, extentY] = extentOf(positions);
  const scale = Math.min(rx / extentX, ry / extentY);
  const [scaleX, scaleY] =
    run.metadata.edges && !isLabeled
      ? [scale, scale]
      : [Math.min(rx, height), Math.min(ry / extentY, height)];
  const points = positions.map(([x, y]): Point => [
    width / 2 + x * scaleX,
    height / 2 + y * scaleY,
  ]);
  const faults = run.intervals.filter(({ from, to }) => from <= event && event < to);
  ctx.textAlign = "center";
  drawEdges(surface, run.metadata.edges ?? [], points);
  if (isLabeled || run.metadata.edges) drawCuts(surface, timeline, points, faults);
  const messages = drawMessages(surface, timeline, points, event, time);
  const down = new Set(faults.filter((it) => it.down).map((it) => it.node));
  const faulty = new Set(faults.map((it) => it.node));
  points.forEach(([x, y], node) => {
    const summary = down.has(node) ? undefined : timeline.summary(node, event);
    const outline = faulty.has(node) ? palette.bad : summary?.phase ? null : palette.accent;
    ctx.beginPath();
    ctx.arc(x, y, radius, 0, 2 * Math.PI);
    ctx.fillStyle = down.has(node) ? palette.faint : phaseColor(timeline, palette, summary?.phase);
    ctx.fill();
    [ctx.strokeStyle, ctx.lineWidth] = [
      outline ?? "",
      Math.min(faulty.has(node) ? 3 : 1.5, radius / 2),
    ];
    if (down.has(node)) drawCross(ctx, [x, y], radius);
    else if (outline) ctx.stroke();
    ctx.fillStyle = summary?.phase ? palette.paper : palette.text;
    if (radius >= NAMED_RADIUS_MIN && !down.has(node)) ctx.fillText(nodeName(node), x, y);
    if (!isLabeled) return;
    const state = down.has(node)
      ? `${nodeName(node)} is down`
      : run.metadata.summaries && summary?.phase;
    const lines = [run.metadata.roles?.[node] ?? "", state || "", summary?.detail ?? ""].filter(
      Boolean,
    );
    const all = summary?.items ?? [];
    const items = (width < 600 || hasSideLabels) && all.length > 4 ? ["…", ...all.slice(-3)] : all;
    const labelHeight = 14 * lines.length + (items.length > 0 ? 20 : 0);
    let [center, top] = [x, y < height / 2 - 1 ? y - radius + 3 - labelHeight : y + radius + 12];
    if (hasSideLabels) {
      const itemsWidth = items.reduce((sum, it) => sum + ctx.measureText(it).width + 8, 0);
      const labelWidth = Math.max(itemsWidth, ...lines.map((it) => ctx.measureText(it).width));
      center += (x < width / 2 - 1 ? -1 : 1) * (radius + 6 + labelWidth / 2);
      top = y - labelHeight / 2 + 7;
    }
    drawItems(surface, items, [center, top + 14 * lines.length + 3]);
    lines.forEach((line, index) =>
      drawLabel(surface, line, [center, top + 14 * index], palette.text),
    );
  });
  return [...points.map((point, index): Target => ({ kind: "node", index, point })), ...messages];
}

/** Draws the list of a summary as a centered row of boxes. */
function drawItems({ ctx, width, palette }: Surface, items: string[], [x, y]: Point): void {
  const widths = items.map((it) => ctx.measureText(it).width + 8);
  const total = widths.reduce((sum, it) => sum + it, 0);
  let left = Math.max(1, Math.min(width - total - 1, x - total / 2));
  items.forEach((item, index) => {
    [ctx.fillStyle, ctx.strokeStyle, ctx.lineWidth] = [palette.paper, palette.faint, 1];
    ctx.fillRect(left, y - 9, widths[index], 18);
    ctx.strokeRect(left, y - 9, widths[index], 18);
    ctx.fillStyle = palette.text;
    ctx.fillText(item, left + widths[index] / 2, y);
    left += widths[index];
  });
}

function drawCross(ctx: CanvasRenderingContext2D, [x, y]: Point, radius: number): void {
  const size = Math.max(2, radius / 2);
  ctx.beginPath();
  for (const dy of [size, -size]) addLine(ctx, [x - size, y - dy], [x + size, y + dy]);
  ctx.stroke();
}

function drawEdges({ ctx, palette }: Surface, edges: [number, number][], points: Point[]): void {
  ctx.beginPath();
  for (const [from, to] of edges) addLine(ctx, points[from], points[to]);
  [ctx.strokeStyle, ctx.lineWidth] = [palette.faint, 1];
  ctx.stroke();
}

/** Draws the links that a partition cuts. */
function drawCuts(
  { ctx, palette }: Surface,
  { run }: Timeline,
  points: Point[],
  faults: FaultInterval[],
): void {
  ctx.save();
  ctx.beginPath();
  const links =
    run.metadata.edges ??
    points.flatMap((_, from) => points.slice(0, from).map((_, to) => [from, to]));
  for (const { fault } of faults) {
    const groups = run.partitionOf(fault)?.groups ?? [];
    for (const [from, to] of links) {
      if (groups[from] !== null && groups[to] !== null && groups[from] !== groups[to])
        addLine(ctx, points[from], points[to]);
    }
  }
  [ctx.strokeStyle, ctx.lineWidth] = [palette.bad, 1.5];
  ctx.setLineDash([3, 6]);
  ctx.stroke();
  ctx.restore();
}

function drawMessages(
  surface: Surface,
  timeline: Timeline,
  points: Point[],
  event: number,
  time: number,
): Target[] {
  const [{ ctx, palette }, { run, latency }] = [surface, timeline];
  // A loss is instantaneous, so it remains visible for a while.
  const flights = timeline.flights.filter(
    ({ send, end, isLost }) =>
      send <= event && (event < end || (isLost && time <= run.at[end] + latency)),
  );
  const isLabeled = run.nodes <= (run.metadata.edges ? DOTTED_NODES_MAX : LABELED_NODES_MAX);
  const [paths, dots, crosses, size] = [
    new Path2D(),
    new Path2D(),
    new Path2D(),
    isLabeled ? 4 : 1.5,
  ];
  const places = flights.map(({ from, to, send, end }): Point => {
    const elapsed = time - run.at[send];
    const total = end === run.count ? elapsed + latency : run.at[end] - run.at[send];
    // Messages stay clear of the nodes, which would hide them.
    const progress = 0.12 + 0.76 * (total === 0 ? 0.2 : Math.min(1, elapsed / total));
    const [x, y] = [0, 1].map(
      (axis) => points[from][axis] + progress * (points[to][axis] - points[from][axis]),
    );
    if (isLabeled) addLine(paths, points[from], [x, y]);
    if (end <= event)
      for (const dy of [size, -size]) addLine(crosses, [x - size, y - dy], [x + size, y + dy]);
    else if (isLabeled) dots.roundRect(x - size, y - size, 2 * size, 2 * size, size);
    else dots.rect(x - 1, y - 1, 2, 2);
    return [x, y - 12];
  });
  [ctx.strokeStyle, ctx.fillStyle] = [
    run.metadata.edges ? palette.muted : palette.faint,
    palette.text,
  ];
  ctx.stroke(paths);
  ctx.fill(dots);
  [ctx.strokeStyle, ctx.lineWidth] = [palette.bad, size / 2];
  ctx.stroke(crosses);
  const targets = places.map(([x, y], index): Target => ({
    kind: "message",
    index: flights[index].send,
    point: [x, y + 12],
  }));
  if (flights.length > LABELED_MESSAGES_MAX) return targets;
  // The copies of a multicast share one label.
  for (const [text, place] of new Map(
    flights.map(({ send }, index) => [run.textOf(send), places[index]]),
  ))
    drawLabel(surface, text, place, palette.muted);
  return targets;
}

/** Draws one band per node. Faults are lines below a band, and the band of a node that is down is gray. */
export function drawBands({ ctx, width, height, palette }: Surface, timeline: Timeline): void {
  const { run, changes } = timeline;
  const [row, isLabeled] = [height / run.nodes, run.nodes <= LABELED_NODES_MAX];
  const x = (time: number) => (time / timeline.duration) * width;
  const fill = (color: string, from: number, to: number, top: number, rows: number) => {
    ctx.fillStyle = color;
    // The final state remains visible even if the run's last event caused it.
    if (to === timeline.duration)
      ctx.fillRect(Math.min(x(from), width - 6), top * row, width, rows * row);
    else ctx.fillRect(x(from), top * row, Math.max(1, x(to) - x(from)), rows * row);
  };
  const thickness = isLabeled ? 0.75 : 1;
  changes.forEach((all, node) => {
    const starts = [
      { at: 0, phase: "" },
      ...all.filter((change, index) => change.phase !== all[index - 1]?.phase),
    ];
    starts.forEach(({ at, phase }, index) =>
      fill(
        phaseColor(timeline, palette, phase),
        at,
        starts[index + 1]?.at ?? timeline.duration,
        node,
        thickness,
      ),
    );
  });
  for (const { node, down, fault, ...events } of run.intervals) {
    const [from, to] = [timeline.timeOf(events.from), timeline.timeOf(events.to)];
    if (down) fill(palette.faint, from, to, node, thickness);
    for (const it of node === NONE ? separatedNodes(timeline, fault) : [node])
      fill(palette.bad, from, to, it + 0.75, 0.2);
  }
}

/** Returns the nodes that a partition separates from the majority. Any other fault of the network affects all nodes. */
function separatedNodes({ run, changes }: Timeline, fault: number): number[] {
  const groups = run.partitionOf(fault)?.groups;
  if (!groups) return [...changes.keys()];
  const sizes = new Map<number | null, number>();
  for (const group of groups) sizes.set(group, (sizes.get(group) ?? 0) + 1);
  return [...groups.keys()].filter(
    (node) => groups[node] !== null && 2 * (sizes.get(groups[node]) ?? 0) <= run.nodes,
  );
}

function addLine(path: CanvasPath, from: Point, to: Point): void {
  path.moveTo(...from);
  path.lineTo(...to);
}

/** Draws centered text that stays inside the canvas and is legible on top of lines. */
function drawLabel(
  { ctx, width, palette }: Surface,
  text: string,
  [x, y]: Point,
  color: string,
): void {
  const half = ctx.measureText(text).width / 2;
  const center = Math.max(half, Math.min(width - half, x));
  [ctx.strokeStyle, ctx.fillStyle, ctx.lineWidth, ctx.lineJoin] = [
    palette.paper,
    color,
    3,
    "round",
  ];
  ctx.strokeText(text, center, y);
  ctx.fillText(text, center, y);
}
