// Draws the lanes on the canvas between a diagram's timestamps and descriptions.

import { type Arrows, isArrow } from "./arrows.ts";
import type { Lanes } from "./lanes.ts";
import type { Lit } from "./light.ts";
import { type Rows, eventsOf } from "./rows.ts";
import { NONE, type Run } from "./run.ts";
import { boxes, wall } from "./splits.ts";

/** Maximum number of arrows per frame. More would be indistinguishable. */
const ARROWS_MAX = 3000;
/** Drop reasons that occur in transit. These drops are drawn between the lanes. */
const ON_THE_WAY = ["lost", "corrupted", "overflow", "cut", "refused", "no channel"];

/** Colors, keyed by their names in the style sheet. */
export type Inks = Record<"paper" | "text" | "muted" | "faint" | "grid" | "accent" | "bad" | "good" | "unsure" | "shade" | "known" | "wrong", string>
  /** Colors of partition groups. */
  & { sides: string[] };

/** All inputs for drawing a frame. */
export interface Scene {
  run: Run;
  rows: Rows;
  lanes: Lanes;
  arrows: Arrows;
  /** The highlighted events, if any. */
  lit: Lit | null;
  selected: number;
  /** The assertion whose violation is explained. */
  sentence: string;
  /** Base row height, followed by the viewport's offset and height, in pixels. */
  line: number;
  offset: number;
  height: number;
  /** Position of the first lane, followed by the lane width, in pixels. */
  left: number;
  lane: number;
  inks: Inks;
}

/** Returns the position of an event, in pixels. */
export function at(scene: Scene, event: number): { x: number; y: number } {
  const { run, rows, line, offset } = scene;
  const row = Math.min(rows.line[event], rows.event.length - 1);
  const [x, peer] = [laneX(scene, run.node[event]), laneX(scene, run.peer[event])];
  const kind = run.kindOf(event);
  const away = kind === "hold" || kind === "duplicate" || kind === "corrupt"
    || kind === "drop" && ON_THE_WAY.includes(run.about.fates[run.fate[event]]);
  const split = away && x !== peer ? run.splitOf(run.fault[event]) : undefined;
  const { lanes, left, lane } = scene;
  return {
    x: split ? left + lane * wall(lanes, split, lanes.of[run.node[event]], lanes.of[run.peer[event]]) : away ? (x + peer) / 2 : x,
    y: (rows.top[row] + 0.5) * line - offset,
  };
}

/** Returns the x coordinate of the center of a node's lane. */
function laneX(scene: Scene, node: number): number {
  const lane = node === NONE ? 0 : scene.lanes.of[node];
  return scene.left + (lane + 0.5) * scene.lane;
}

/** Draws the rows from `first` to `last`. */
export function draw(ink: CanvasRenderingContext2D, scene: Scene, first: number, last: number): void {
  const { run, rows, lanes, inks } = scene;
  if (rows.event.length === 0) return;
  const [from, to] = [rows.first[first], last + 1 < rows.first.length ? rows.first[last + 1] - 1 : run.count - 1];
  shades(ink, scene, from, to);
  ink.lineWidth = 1;
  ink.strokeStyle = inks.grid;
  const end = Math.min(scene.height, bottom(scene));
  lanes.node.forEach((_, lane) => {
    const x = Math.round(scene.left + (lane + 0.5) * scene.lane) + 0.5;
    line(ink, x, 0, x, end);
    if (end < scene.height) line(ink, x - 4, end, x + 4, end);
  });
  trouble(ink, scene, from, to);
  downs(ink, scene, from, to);
  const ends = scene.arrows.across(from, to, ARROWS_MAX);
  const isLit = (event: number) => scene.lit === null || scene.lit[event] !== 0;
  // Draw highlighted items last, so that they are on top.
  for (const lit of scene.lit === null ? [true] : [false, true]) {
    for (const end of ends) {
      if ((isLit(end) && isLit(run.cause[end])) === lit) arrow(ink, scene, end, lit);
    }
  }
  if (scene.lit !== null) steps(ink, scene, first, last);
  for (const lit of scene.lit === null ? [true] : [false, true]) {
    for (let row = first; row <= last; row++) {
      const event = rows.event[row];
      if (event === NONE) fold(ink, scene, row);
      else if (isRowLit(scene.lit, rows, row) === lit) sign(ink, scene, event, lit);
    }
  }
}

/** Returns true if the row contains a highlighted event or there is no highlight. */
export function isRowLit(lit: Lit | null, rows: Rows, row: number): boolean {
  return lit === null || lit[rows.event[row]] !== 0 || eventsOf(rows, row).some((event) => lit[event] !== 0);
}

/** Returns the y coordinate of the end of the run. */
function bottom({ rows, line, offset }: Scene): number {
  return Math.round((rows.top[rows.event.length] + 0.5) * line - offset) + 0.5;
}

/** Draws bars beside the timestamps for the intervals in which the explained property was pending or violated. */
function trouble(ink: CanvasRenderingContext2D, scene: Scene, from: number, to: number): void {
  for (const span of scene.run.standing.trouble(scene.sentence)) {
    if (span.from > to || span.to < from) continue;
    const top = at(scene, span.from).y;
    const end = span.to < scene.run.count ? at(scene, span.to).y : bottom(scene);
    ink.fillStyle = span.status === "violated" ? scene.inks.bad : scene.inks.unsure;
    ink.fillRect(scene.left - 6, top, 3, end - top);
  }
}

function line(ink: CanvasRenderingContext2D, x: number, y: number, toX: number, toY: number): void {
  ink.beginPath();
  ink.moveTo(x, y);
  ink.lineTo(toX, toY);
  ink.stroke();
}

/** Shades the duration of each fault, on one lane or on all lanes. */
function shades(ink: CanvasRenderingContext2D, scene: Scene, from: number, to: number): void {
  const { run, lanes } = scene;
  for (const span of run.spans) {
    if (span.down || span.from > to || span.to < from) continue;
    const top = at(scene, span.from).y;
    const end = span.to < run.count ? at(scene, span.to).y : bottom(scene);
    const split = run.splitOf(span.fault);
    if (split) {
      boxes(ink, scene, split, top, end);
      continue;
    }
    ink.fillStyle = scene.inks.shade;
    const wide = span.node === NONE;
    const x = wide ? scene.left : laneX(scene, span.node) - scene.lane / 2;
    ink.fillRect(x, top, wide ? lanes.node.length * scene.lane : scene.lane, end - top);
  }
}

/** Draws a node's lane as a dotted line while the node is down. */
function downs(ink: CanvasRenderingContext2D, scene: Scene, from: number, to: number): void {
  const { run, lanes, inks } = scene;
  for (const span of run.spans) {
    if (!span.down || span.from > to || span.to < from || lanes.node[lanes.of[span.node]] === NONE) continue;
    const x = Math.round(laneX(scene, span.node)) + 0.5;
    const top = Math.max(-10, at(scene, span.from).y);
    const end = Math.min(scene.height, span.to < run.count ? at(scene, span.to).y : bottom(scene));
    ink.strokeStyle = inks.paper;
    ink.lineWidth = 3;
    line(ink, x, top, x, end);
    ink.strokeStyle = inks.bad;
    ink.lineWidth = 1;
    ink.setLineDash([1, 5]);
    line(ink, x, top, x, end);
    ink.setLineDash([]);
  }
}

/** Draws a message from its send event to its outcome. */
function arrow(ink: CanvasRenderingContext2D, scene: Scene, end: number, lit: boolean): void {
  const { run, rows, inks } = scene;
  const start = run.cause[end];
  if (rows.own[start] === 0 && rows.own[end] === 0) return;
  const [a, b] = [at(scene, start), at(scene, end)];
  const arrives = run.kindOf(end) === "recv";
  const cut = run.splitOf(run.fault[end]) !== undefined && !arrives;
  ink.strokeStyle = !lit ? inks.faint : cut ? inks.unsure : scene.lit === null ? inks.muted : inks.accent;
  ink.lineWidth = lit && scene.lit !== null ? 1.75 : 1;
  if (!arrives) ink.setLineDash([4, 3]);
  if (Math.abs(a.x - b.x) < 1) {
    // The sender and receiver are the same node or share a lane.
    const bow = Math.min(14, scene.lane / 3);
    ink.beginPath();
    ink.moveTo(a.x, a.y);
    ink.bezierCurveTo(a.x + bow, a.y, b.x + bow, b.y, b.x, b.y);
    ink.stroke();
  } else {
    line(ink, a.x, a.y, b.x, b.y);
  }
  ink.setLineDash([]);
  if (arrives && scene.line > 6 && Math.abs(a.x - b.x) >= 1) head(ink, a, b);
}

/** Draws an arrowhead just before the marker of the receive event. */
function head(ink: CanvasRenderingContext2D, a: { x: number; y: number }, b: { x: number; y: number }): void {
  const angle = Math.atan2(b.y - a.y, b.x - a.x);
  const tip = { x: b.x - 3 * Math.cos(angle), y: b.y - 3 * Math.sin(angle) };
  ink.fillStyle = ink.strokeStyle;
  ink.beginPath();
  ink.moveTo(tip.x, tip.y);
  for (const side of [-0.4, 0.4]) {
    ink.lineTo(tip.x - 8 * Math.cos(angle + side), tip.y - 8 * Math.sin(angle + side));
  }
  ink.fill();
}

/** Connects highlighted causes and effects within a lane. */
function steps(ink: CanvasRenderingContext2D, scene: Scene, first: number, last: number): void {
  const { run, rows, lit } = scene;
  ink.strokeStyle = scene.inks.accent;
  ink.lineWidth = 1.75;
  for (let row = first; row <= last; row++) {
    for (const event of rows.event[row] === NONE ? [] : eventsOf(rows, row)) {
      if (!lit?.[event]) continue;
      for (const other of [run.cause[event], ...run.effects(event)]) {
        if (other === NONE || !lit[other] || run.node[other] !== run.node[event] || isArrow(run, Math.max(other, event))) continue;
        const [a, b] = [at(scene, other), at(scene, event)];
        line(ink, b.x, a.y, b.x, b.y);
      }
    }
  }
}

/** Draws an event's marker. The shape identifies the event type without relying on color. */
function sign(ink: CanvasRenderingContext2D, scene: Scene, event: number, lit: boolean): void {
  const { run, inks } = scene;
  const { x, y } = at(scene, event);
  const size = Math.min(4, Math.max(1, scene.line / 5));
  const colour = (strong: string) => (lit ? strong : inks.faint);
  const disc = (radius: number, fill: string, edge: string) => {
    ink.beginPath();
    ink.arc(x, y, radius, 0, 2 * Math.PI);
    ink.fillStyle = fill;
    ink.fill();
    ink.strokeStyle = edge;
    ink.lineWidth = Math.min(1.5, size / 2);
    ink.stroke();
  };
  const cross = (radius: number, stroke: string, width: number) => {
    ink.strokeStyle = stroke;
    ink.lineWidth = width;
    line(ink, x - radius, y - radius, x + radius, y + radius);
    line(ink, x - radius, y + radius, x + radius, y - radius);
  };
  if (run.node[event] === NONE) {
    // The partition's boxes already show this event.
    if (run.splitOf(run.fault[event])) return;
    ink.strokeStyle = colour(inks.unsure);
    ink.lineWidth = 1.5;
    line(ink, scene.left, y, scene.left + scene.lanes.node.length * scene.lane, y);
    return;
  }
  switch (run.kindOf(event)) {
    case "deliver": return disc(1.1 * size, colour(inks.good), colour(inks.good));
    case "request": return disc(size, inks.paper, colour(inks.text));
    case "crash":
    case "away":
    case "panic": return cross(1.4 * size, colour(inks.bad), 0.6 * size);
    case "recover":
    case "join": return disc(size, inks.paper, colour(inks.bad));
    case "drop":
    case "skip": return cross(0.9 * size, colour(inks.unsure), size / 2);
    case "fault":
    case "over":
    case "hold":
    case "corrupt":
    case "duplicate": return disc(0.75 * size, colour(inks.unsure), colour(inks.unsure));
    case "send":
    case "recv": return disc(0.45 * size, colour(inks.text), colour(inks.text));
    default: {
      ink.strokeStyle = colour(inks.muted);
      ink.lineWidth = 1.5;
      line(ink, x - size, y, x + size, y);
    }
  }
}

/** Draws a break in the lanes for a row of collapsed events. */
function fold(ink: CanvasRenderingContext2D, scene: Scene, row: number): void {
  const { rows, lanes, inks } = scene;
  const y = (rows.top[row] + 0.5) * scene.line - scene.offset;
  lanes.node.forEach((_, lane) => {
    const x = Math.round(scene.left + (lane + 0.5) * scene.lane);
    ink.fillStyle = inks.paper;
    ink.fillRect(x - 3, y - scene.line / 3, 7, (scene.line * 2) / 3);
    ink.fillStyle = inks.muted;
    for (const step of [-4, 0, 4]) ink.fillRect(x - 0.5, y + step - 0.5, 1.5, 1.5);
  });
}
