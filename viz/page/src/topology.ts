// Draws one frame of the animation, and the bands that show each node's phases along the whole run.

import { forceCollide, forceLink, forceManyBody, forceSimulation, forceX, forceY, type SimulationNodeDatum } from "d3-force";
import { nodeName } from "./describe.ts";
import { type FaultInterval, NONE } from "./run.ts";
import type { Palette } from "./scene.ts";
import type { Timeline } from "./timeline.ts";

/** Up to this many nodes are arranged in a circle and labeled. */
export const LABELED_NODES_MAX = 16;
/** Up to this many messages in flight are labeled. */
const LABELED_MESSAGES_MAX = 4;
/** The budget of the force-directed layout, in nodes times iterations. */
const LAYOUT_WORK = 80_000;

export type Point = [x: number, y: number];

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

/** Returns the position of each node, with coordinates from -1 to 1. In a large system, each node is near its first sender. */
export function layout({ run, flights }: Timeline): Point[] {
  const angle = (node: number) => (2 * Math.PI * node) / run.nodes - (run.nodes === 2 ? Math.PI / 2 : 0);
  if (run.nodes <= LABELED_NODES_MAX) return Array.from({ length: run.nodes }, (_, node) => [Math.sin(angle(node)), -Math.cos(angle(node))]);
  const nodes = Array.from({ length: run.nodes }, (): SimulationNodeDatum => ({}));
  const links = [...new Map(flights.toReversed().map(({ from, to }) => [to, { source: from, target: to }])).values()];
  const iterations = Math.min(300, Math.floor(LAYOUT_WORK / run.nodes));
  forceSimulation(nodes).stop().alphaDecay(1 - 0.01 ** (1 / iterations))
    .force("link", forceLink(links)).force("charge", forceManyBody()).force("collide", forceCollide(9)).force("x", forceX()).force("y", forceY())
    .tick(iterations);
  const extent = nodes.reduce((max, { x = 0, y = 0 }) => Math.max(max, Math.abs(x), Math.abs(y)), 1);
  return nodes.map(({ x = 0, y = 0 }) => [x / extent, y / extent]);
}

/** Returns the color of a phase. */
export function phaseColor({ phases }: Timeline, palette: Palette, phase = ""): string {
  const index = phases.indexOf(phase);
  // Successive multiples of the golden angle are distinct hues.
  return index === -1 ? palette.faint : palette.groups[index] ?? `hsl(${index * 137.5} 50% 55%)`;
}

/** Draws the system after `event`, at a time before the next event. Returns the objects that it has drawn. */
export function drawFrame(surface: Surface, timeline: Timeline, positions: Point[], event: number, time: number): Target[] {
  const [{ ctx, width, height, palette }, { run }] = [surface, timeline];
  const isLabeled = run.nodes <= LABELED_NODES_MAX;
  const radius = isLabeled ? Math.min(22, Math.max(15, Math.min(width, height) / 24)) : Math.max(1, Math.min(9, height / 4 / Math.sqrt(run.nodes)));
  const [rx, ry] = [Math.min(width / 2 - (isLabeled ? 64 : 14), height), height / 2 - (isLabeled ? radius + 58 : 14)];
  const points = positions.map(([x, y]): Point => [width / 2 + x * rx, height / 2 + y * ry]);
  const faults = run.intervals.filter(({ from, to }) => from <= event && event < to);
  ctx.textAlign = "center";
  if (isLabeled) drawLinks(surface, timeline, points, faults);
  const messages = drawMessages(surface, timeline, points, event, time);
  const down = new Set(faults.filter((it) => it.down).map((it) => it.node));
  const faulty = new Set(faults.map((it) => it.node));
  points.forEach(([x, y], node) => {
    const summary = down.has(node) ? undefined : timeline.summary(node, event);
    ctx.beginPath();
    ctx.arc(x, y, radius, 0, 2 * Math.PI);
    ctx.fillStyle = down.has(node) ? palette.paper : phaseColor(timeline, palette, summary?.phase);
    ctx.fill();
    [ctx.strokeStyle, ctx.lineWidth] = [palette.bad, Math.min(3, radius / 2)];
    if (faulty.has(node)) ctx.stroke();
    if (!isLabeled) return;
    ctx.fillStyle = summary?.phase ? palette.paper : palette.text;
    ctx.fillText(nodeName(node), x, y);
    const state = down.has(node) ? "down" : run.metadata.summaries && summary?.phase;
    const lines = [run.metadata.roles?.[node] ?? "", state || "", summary?.detail ?? ""].filter(Boolean);
    const all = summary?.items ?? [];
    const items = width < 600 && all.length > 4 ? ["…", ...all.slice(-3)] : all;
    const top = y < height / 2 - 1 ? y - radius + 3 - 14 * lines.length - (items.length > 0 ? 20 : 0) : y + radius + 12;
    drawItems(surface, items, [x, top + 14 * lines.length + 3]);
    lines.forEach((line, index) => drawLabel(surface, line, [x, top + 14 * index], palette.text));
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

/** Draws the links that a partition cuts. */
function drawLinks({ ctx, palette }: Surface, { run }: Timeline, points: Point[], faults: FaultInterval[]): void {
  ctx.save();
  ctx.beginPath();
  for (const { fault } of faults) {
    const groups = run.partitionOf(fault)?.groups ?? [];
    groups.forEach((one, from) => groups.forEach((other, to) => {
      if (one !== null && other !== null && one < other) addLine(ctx, points[from], points[to]);
    }));
  }
  [ctx.strokeStyle, ctx.lineWidth] = [palette.bad, 1.5];
  ctx.setLineDash([3, 6]);
  ctx.stroke();
  ctx.restore();
}

function drawMessages(surface: Surface, timeline: Timeline, points: Point[], event: number, time: number): Target[] {
  const [{ ctx, palette }, { run, latency }] = [surface, timeline];
  // A loss is instantaneous, so it remains visible for a while.
  const flights = timeline.flights.filter(({ send, end, isLost }) => send <= event && (event < end || isLost && time <= run.at[end] + latency));
  const isLabeled = run.nodes <= LABELED_NODES_MAX;
  const [paths, dots, crosses, size] = [new Path2D(), new Path2D(), new Path2D(), isLabeled ? 4 : 1.5];
  const places = flights.map(({ from, to, send, end }): Point => {
    const elapsed = time - run.at[send];
    const total = end === run.count ? elapsed + latency : run.at[end] - run.at[send];
    // Messages stay clear of the nodes, which would hide them.
    const progress = 0.12 + 0.76 * (total === 0 ? 0.2 : Math.min(1, elapsed / total));
    const [x, y] = [0, 1].map((axis) => points[from][axis] + progress * (points[to][axis] - points[from][axis]));
    if (isLabeled) addLine(paths, points[from], [x, y]);
    if (end <= event) for (const dy of [size, -size]) addLine(crosses, [x - size, y - dy], [x + size, y + dy]);
    else if (isLabeled) dots.roundRect(x - size, y - size, 2 * size, 2 * size, size);
    else dots.rect(x - 1, y - 1, 2, 2);
    return [x, y - 12];
  });
  [ctx.strokeStyle, ctx.fillStyle] = [palette.faint, palette.text];
  ctx.stroke(paths);
  ctx.fill(dots);
  [ctx.strokeStyle, ctx.lineWidth] = [palette.bad, size / 2];
  ctx.stroke(crosses);
  const targets = places.map(([x, y], index): Target => ({ kind: "message", index: flights[index].send, point: [x, y + 12] }));
  if (flights.length > LABELED_MESSAGES_MAX) return targets;
  // The copies of a multicast share one label.
  for (const [text, place] of new Map(flights.map(({ send }, index) => [run.textOf(send), places[index]]))) drawLabel(surface, text, place, palette.muted);
  return targets;
}

/** Draws one band per node. Faults are lines below a band, and a node that is down has no band. */
export function drawBands({ ctx, width, height, palette }: Surface, timeline: Timeline): void {
  const { run, changes } = timeline;
  const [row, isLabeled] = [height / run.nodes, run.nodes <= LABELED_NODES_MAX];
  const x = (time: number) => (time / timeline.duration) * width;
  const fill = (color: string, from: number, to: number, top: number, rows: number) => {
    ctx.fillStyle = color;
    // The final state remains visible even if the run's last event caused it.
    if (to === timeline.duration) ctx.fillRect(Math.min(x(from), width - 6), top * row, width, rows * row);
    else ctx.fillRect(x(from), top * row, Math.max(1, x(to) - x(from)), rows * row);
  };
  const thickness = isLabeled ? 0.75 : 1;
  changes.forEach((all, node) => {
    const starts = [{ at: 0, phase: "" }, ...all.filter((change, index) => change.phase !== all[index - 1]?.phase)];
    starts.forEach(({ at, phase }, index) => fill(phaseColor(timeline, palette, phase), at, starts[index + 1]?.at ?? timeline.duration, node, thickness));
  });
  for (const { node, down, fault, ...events } of run.intervals) {
    const [from, to] = [timeline.timeOf(events.from), timeline.timeOf(events.to)];
    if (down) fill(palette.paper, from, to, node, 1);
    for (const it of node === NONE ? separatedNodes(timeline, fault) : [node]) fill(palette.bad, from, to, it + 0.75, 0.2);
  }
}

/** Returns the nodes that a partition separates from the majority. Any other fault of the network affects all nodes. */
function separatedNodes({ run, changes }: Timeline, fault: number): number[] {
  const groups = run.partitionOf(fault)?.groups;
  if (!groups) return [...changes.keys()];
  const sizes = new Map<number | null, number>();
  for (const group of groups) sizes.set(group, (sizes.get(group) ?? 0) + 1);
  return [...groups.keys()].filter((node) => groups[node] !== null && 2 * (sizes.get(groups[node]) ?? 0) <= run.nodes);
}

function addLine(path: CanvasPath, from: Point, to: Point): void {
  path.moveTo(...from);
  path.lineTo(...to);
}

/** Draws centered text that stays inside the canvas and is legible on top of lines. */
function drawLabel({ ctx, width, palette }: Surface, text: string, [x, y]: Point, color: string): void {
  const half = ctx.measureText(text).width / 2;
  const center = Math.max(half, Math.min(width - half, x));
  [ctx.strokeStyle, ctx.fillStyle, ctx.lineWidth, ctx.lineJoin] = [palette.paper, color, 3, "round"];
  ctx.strokeText(text, center, y);
  ctx.fillText(text, center, y);
}
