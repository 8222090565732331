// The overview above the lanes, with nodes on the vertical axis and time on the horizontal axis. For a run with a single request, it shows
// when each node received and delivered the request. Nodes are sorted by delivery time, so the edge traces the dissemination curve. For
// other runs, it shows event density.

import type { Palette } from "./scene.ts";
import { NONE, type Run, partitionPoint } from "./run.ts";
import { formatCount, formatMs } from "./describe.ts";

/** Runs that fit on a few screens need no overview. */
const EVENTS_MIN = 400;
const NODES_MIN = 25;
const [HEIGHT_MIN, HEIGHT_MAX, ROW_MAX] = [36, 140, 5];

/** Limit on partitions times nodes. Above it, partitions are drawn as plain shaded intervals. */
const PARTITION_CELLS_MAX = 20_000;

/** Returns whether the run needs an overview. */
export function needsOverview(run: Run): boolean {
  return run.count >= EVENTS_MIN || run.nodes >= NODES_MIN;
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
  private readonly dissemination: Dissemination | null;
  private readonly row: Int32Array;

  constructor(private readonly run: Run) {
    this.height = height(run);
    this.dissemination = run.metadata.window ? null : findDissemination(run);
    this.order = Int32Array.from({ length: run.nodes }, (_, node) => node);
    if (this.dissemination) {
      const { received, delivered } = this.dissemination;
      this.order.sort((a, b) => delivered[a] - delivered[b] || received[a] - received[b] || a - b);
    }
    this.row = new Int32Array(run.nodes);
    this.order.forEach((node, row) => (this.row[node] = row));
    this.caption = this.dissemination
      ? describeDissemination(run, this.dissemination)
      : `Event density ${run.metadata.window ? "in the excerpt" : "over time"}: ${formatCount(run.nodes)} nodes, one per row`;
  }

  /** Returns the horizontal position of an event, from 0 to 1. */
  eventPosition(event: number): number {
    const { run } = this;
    if (run.count < 2) return 0;
    return run.at[event] / (run.at[run.count - 1] || 1);
  }

  /** Returns the event at a horizontal position. */
  event(position: number): number {
    const { run } = this;
    const clamped = Math.max(0, Math.min(1, position));
    return this.eventAt(clamped * run.at[run.count - 1]);
  }

  /** Returns the first event at or after `time`. */
  private eventAt(time: number): number {
    return partitionPoint(this.run.count - 1, (event) => this.run.at[event] < time);
  }

  /** Returns the node at a vertical position from 0 to 1. */
  node(position: number): number {
    return this.order[
      Math.max(0, Math.min(this.order.length - 1, Math.floor(position * this.order.length)))
    ];
  }

  draw(ctx: CanvasRenderingContext2D, width: number, palette: Palette): void {
    ctx.clearRect(0, 0, width, this.height);
    const rowHeight = this.height / this.run.nodes;
    const bar = (node: number, from: number, to: number, color: string) => {
      ctx.fillStyle = color;
      const [left, right] = [
        this.eventPosition(from) * width,
        to >= this.run.count ? width : this.eventPosition(to) * width,
      ];
      const top = this.row[node] * rowHeight;
      ctx.fillRect(
        left,
        rowHeight < 1 ? Math.floor(top) : top,
        Math.max(1, right - left),
        Math.max(1, rowHeight - (rowHeight > 3 ? 1 : 0)),
      );
    };
    const partitionCount = this.run.intervals.filter((interval) =>
      this.run.partitionOf(interval.fault),
    ).length;
    for (const interval of this.run.intervals) {
      const partition =
        partitionCount * this.run.nodes <= PARTITION_CELLS_MAX
          ? this.run.partitionOf(interval.fault)
          : undefined;
      if (partition) {
        ctx.globalAlpha = 0.25;
        partition.groups.forEach(
          (group, node) =>
            group !== null &&
            bar(node, interval.from, interval.to, palette.groups[group % palette.groups.length]),
        );
        ctx.globalAlpha = 1;
      } else if (!interval.down && interval.node === NONE) {
        ctx.fillStyle = palette.shade;
        const left = this.eventPosition(interval.from) * width;
        ctx.fillRect(
          left,
          0,
          Math.max(
            1,
            (interval.to < this.run.count ? this.eventPosition(interval.to) * width : width) - left,
          ),
          this.height,
        );
      }
    }
    if (this.dissemination) {
      const { received, delivered } = this.dissemination;
      let drawn = -1;
      for (const node of this.order) {
        // Draw only one node per pixel row.
        const line = Math.floor(this.row[node] * rowHeight);
        if (rowHeight < 1 && line === drawn) continue;
        drawn = line;
        const [first, delivery, end] = [received[node], delivered[node], this.run.count];
        if (delivery === end) bar(node, 0, end, palette.wrong);
        if (first < end) bar(node, first, delivery, palette.faint);
        if (delivery < end) bar(node, delivery, end, palette.known);
      }
    } else {
      this.drawDensity(ctx, width, palette.muted);
    }
    ctx.globalAlpha = 0.4;
    for (const interval of this.run.intervals)
      if (interval.down) bar(interval.node, interval.from, interval.to, palette.bad);
    ctx.globalAlpha = 1;
  }

  /** Draws the event density. Darker cells contain more events. */
  private drawDensity(ctx: CanvasRenderingContext2D, width: number, color: string): void {
    const { run } = this;
    const columns = Math.ceil(width / 2);
    const rows = Math.min(run.nodes, Math.floor(this.height));
    const counts = new Uint32Array(columns * rows);
    const scale = (columns - 1) / (run.at[run.count - 1] || 1);
    let max = 1;
    for (let event = 0; event < run.count; event++) {
      if (run.node[event] === NONE) continue;
      const row = Math.floor((this.row[run.node[event]] * rows) / run.nodes);
      const cell = row * columns + Math.floor(run.at[event] * scale);
      max = Math.max(max, ++counts[cell]);
    }
    ctx.fillStyle = color;
    const rowHeight = this.height / rows;
    counts.forEach((count, cell) => {
      if (count === 0) return;
      ctx.globalAlpha = 0.2 + 0.8 * (Math.log(count) / Math.log(max + 1));
      ctx.fillRect(
        (cell % columns) * 2,
        Math.floor(cell / columns) * rowHeight,
        2,
        Math.max(1, rowHeight - 1),
      );
    });
    ctx.globalAlpha = 1;
  }
}

/** Each node's first receive event and first output, or the event count if it has none. */
interface Dissemination {
  received: Int32Array;
  delivered: Int32Array;
}

/** Returns the dissemination of the run's only request, or null unless there is exactly one request and a delivery. */
function findDissemination(run: Run): Dissemination | null {
  const count = (kind: string) => run.counts[run.metadata.kinds.indexOf(kind)];
  if (count("request") !== 1 || count("output") === 0) return null;
  const received = new Int32Array(run.nodes).fill(run.count);
  const delivered = new Int32Array(run.nodes).fill(run.count);
  const [recv, output, request] = ["recv", "output", "request"].map((kind) =>
    run.metadata.kinds.indexOf(kind),
  );
  for (let event = run.count - 1; event >= 0; event--) {
    const kind = run.kind[event];
    const node = run.node[event];
    if (kind === recv || kind === request) received[node] = event;
    if (kind === output) delivered[node] = event;
  }
  return { received, delivered };
}

function describeDissemination(run: Run, { delivered }: Dissemination): string {
  const deliveries = delivered.filter((event) => event < run.count).sort();
  const half = deliveries[Math.floor(run.nodes / 2)];
  const when = half === undefined ? "" : `, half of them by ${formatMs(run.at[half])} ms`;
  const never = run.nodes - deliveries.length;
  const rest = never === 0 ? "" : ` ${formatCount(never)} never delivered.`;
  return `Dissemination: ${formatCount(deliveries.length)} of ${formatCount(run.nodes)} nodes delivered${when}. Nodes are sorted by delivery time, earliest at the top.${rest}`;
}
