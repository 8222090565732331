// The overview above the lanes, with nodes on the vertical axis and time on the horizontal axis. It shows the density of events, and the faults.

import type { Palette } from "./scene.ts";
import { NONE, type Run, partitionPoint } from "./run.ts";
import { formatCount } from "./describe.ts";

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
  /** A short description of the overview. */
  readonly caption: string;
  private readonly run: Run;

  constructor(run: Run) {
    this.run = run;
    this.height = height(run);
    this.caption = `Event density ${run.metadata.window ? "in the excerpt" : "over time"}: ${formatCount(run.nodes)} nodes, one per row`;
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
    const { nodes } = this.run;
    return Math.max(0, Math.min(nodes - 1, Math.floor(position * nodes)));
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
      const top = node * rowHeight;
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
    this.drawDensity(ctx, width, palette.muted);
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
      const row = Math.floor((run.node[event] * rows) / run.nodes);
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
