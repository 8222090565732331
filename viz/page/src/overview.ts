// The overview above the lanes, with nodes on the vertical axis and time on the horizontal axis. For a run with a single request, it shows
// when each node received and delivered the request. Nodes are sorted by delivery time, so the edge traces the dissemination curve. For
// other runs, it shows event density.

import type { Inks } from "./draw.ts";
import { NONE, type Run } from "./run.ts";
import { many, ms } from "./words.ts";
import type { Axis } from "./rows.ts";

/** Runs that fit on a few screens need no overview. */
const EVENTS_MIN = 400;
const NODES_MIN = 25;
const [HEIGHT_MIN, HEIGHT_MAX, ROW_MAX] = [36, 140, 5];

/** Limit on partitions times nodes. Above it, partitions are drawn as plain shaded intervals. */
const SIDES_MAX = 20_000;

/** Returns whether the run needs an overview. */
export function wanted(run: Run): boolean {
  return run.about.courses !== undefined || run.count >= EVENTS_MIN || run.nodes >= NODES_MIN;
}

/** Returns the height of a run's overview, in pixels. */
export function height(run: Run): number {
  return Math.max(HEIGHT_MIN, Math.min(HEIGHT_MAX, run.nodes * ROW_MAX));
}

/** Layout and rendering of the overview. */
export class Overview {
  readonly height: number;
  /** The nodes from top to bottom. */
  readonly order: Int32Array;
  /** A short description of the overview. */
  readonly caption: string;
  private readonly spread: Spread | null;
  private readonly row: Int32Array;

  constructor(private readonly run: Run) {
    this.height = height(run);
    this.spread = spread(run);
    this.order = Int32Array.from({ length: run.nodes }, (_, node) => node);
    if (this.spread) {
      const { heard, delivered } = this.spread;
      this.order.sort((a, b) => delivered[a] - delivered[b] || heard[a] - heard[b] || a - b);
    }
    this.row = new Int32Array(run.nodes);
    this.order.forEach((node, row) => (this.row[node] = row));
    this.caption = this.spread ? told(run, this.spread) : `Event density over time: ${many(run.nodes)} nodes, one per row`;
  }

  /** Returns the horizontal position of an event, from 0 to 1. */
  place(event: number, axis: Axis): number {
    const { run } = this;
    if (run.count < 2) return 0;
    return axis === "order" ? event / (run.count - 1) : run.at[event] / (run.at[run.count - 1] || 1);
  }

  /** Returns the horizontal position of a virtual time, from 0 to 1. */
  placeOf(time: number, axis: Axis): number {
    return axis === "order" ? this.place(this.eventAt(time), axis) : Math.min(1, time / (this.run.at[this.run.count - 1] || 1));
  }

  /** Returns the event at a horizontal position. */
  event(place: number, axis: Axis): number {
    const { run } = this;
    const near = Math.max(0, Math.min(1, place));
    return axis === "order" ? Math.round(near * (run.count - 1)) : this.eventAt(near * run.at[run.count - 1]);
  }

  /** Returns the first event at or after `time`. */
  private eventAt(time: number): number {
    let [low, high] = [0, this.run.count - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.run.at[middle] < time) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the node at a vertical position from 0 to 1. */
  node(place: number): number {
    return this.order[Math.max(0, Math.min(this.order.length - 1, Math.floor(place * this.order.length)))];
  }

  draw(ink: CanvasRenderingContext2D, width: number, axis: Axis, inks: Inks): void {
    ink.clearRect(0, 0, width, this.height);
    const tall = this.height / this.run.nodes;
    const bar = (node: number, from: number, to: number, colour: string) => {
      ink.fillStyle = colour;
      const [left, right] = [this.place(from, axis) * width, to >= this.run.count ? width : this.place(to, axis) * width];
      const top = this.row[node] * tall;
      ink.fillRect(left, tall < 1 ? Math.floor(top) : top, Math.max(1, right - left), Math.max(1, tall - (tall > 3 ? 1 : 0)));
    };
    const cuts = this.run.spans.filter((span) => this.run.splitOf(span.fault)).length;
    for (const span of this.run.spans) {
      const split = cuts * this.run.nodes <= SIDES_MAX ? this.run.splitOf(span.fault) : undefined;
      if (split) {
        ink.globalAlpha = 0.25;
        split.groups.forEach((group, node) => group !== null && bar(node, span.from, span.to, inks.sides[group % inks.sides.length]));
        ink.globalAlpha = 1;
      } else if (!span.down && span.node === NONE) {
        ink.fillStyle = inks.shade;
        const left = this.place(span.from, axis) * width;
        ink.fillRect(left, 0, Math.max(1, (span.to < this.run.count ? this.place(span.to, axis) * width : width) - left), this.height);
      }
    }
    if (this.spread) {
      const { heard, delivered } = this.spread;
      let drawn = -1;
      for (const node of this.order) {
        // Draw only one node per pixel row.
        const line = Math.floor(this.row[node] * tall);
        if (tall < 1 && line === drawn) continue;
        drawn = line;
        const [first, known, end] = [heard[node], delivered[node], this.run.count];
        if (known === end) bar(node, 0, end, inks.wrong);
        if (first < end) bar(node, first, known, inks.faint);
        if (known < end) bar(node, known, end, inks.known);
      }
    } else {
      this.busy(ink, width, axis, inks.muted);
    }
    ink.globalAlpha = 0.4;
    for (const span of this.run.spans) if (span.down) bar(span.node, span.from, span.to, inks.bad);
    ink.globalAlpha = 1;
  }

  /** Draws the event density. Darker cells contain more events. */
  private busy(ink: CanvasRenderingContext2D, width: number, axis: Axis, colour: string): void {
    const { run } = this;
    const columns = Math.ceil(width / 2);
    const rows = Math.min(run.nodes, Math.floor(this.height));
    const counts = new Uint32Array(columns * rows);
    const scale = (columns - 1) / (axis === "order" ? run.count : run.at[run.count - 1] || 1);
    let most = 1;
    for (let event = 0; event < run.count; event++) {
      if (run.node[event] === NONE) continue;
      const row = Math.floor((this.row[run.node[event]] * rows) / run.nodes);
      const cell = row * columns + Math.floor((axis === "order" ? event : run.at[event]) * scale);
      most = Math.max(most, ++counts[cell]);
    }
    ink.fillStyle = colour;
    const tall = this.height / rows;
    counts.forEach((count, cell) => {
      if (count === 0) return;
      ink.globalAlpha = 0.2 + 0.8 * (Math.log(count) / Math.log(most + 1));
      ink.fillRect((cell % columns) * 2, Math.floor(cell / columns) * tall, 2, Math.max(1, tall - 1));
    });
    ink.globalAlpha = 1;
  }
}

/** Each node's first receive event and first deliver event, or the event count if it has none. */
interface Spread {
  heard: Int32Array;
  delivered: Int32Array;
}

/** Returns the dissemination of the run's only request, or null unless there is exactly one request and a delivery. */
function spread(run: Run): Spread | null {
  const count = (kind: string) => run.counts[run.about.kinds.indexOf(kind)];
  if (count("request") !== 1 || count("deliver") === 0) return null;
  const heard = new Int32Array(run.nodes).fill(run.count);
  const delivered = new Int32Array(run.nodes).fill(run.count);
  const [recv, deliver, request] = ["recv", "deliver", "request"].map((kind) => run.about.kinds.indexOf(kind));
  for (let event = run.count - 1; event >= 0; event--) {
    const kind = run.kind[event];
    const node = run.node[event];
    if (kind === recv || kind === request) heard[node] = event;
    if (kind === deliver) delivered[node] = event;
  }
  return { heard, delivered };
}

function told(run: Run, { delivered }: Spread): string {
  const knew = delivered.filter((event) => event < run.count).sort();
  const half = knew[Math.floor(run.nodes / 2)];
  const when = half === undefined ? "" : `, half of them by ${ms(run.at[half])} ms`;
  const never = run.nodes - knew.length;
  const rest = never === 0 ? "" : ` ${many(never)} never delivered.`;
  return `Dissemination: ${many(knew.length)} of ${many(run.nodes)} nodes delivered${when}. Nodes are sorted by delivery time, earliest at the top.${rest}`;
}
