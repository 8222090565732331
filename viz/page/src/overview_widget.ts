// The overview widget above the lanes. It draws the overview, outlines the viewport, and scrolls the diagram on click or drag.

import type { Diagram } from "./diagram.ts";
import { byId } from "./dom.ts";
import type { Deadline } from "./failure.ts";
import { Overview, height, needsOverview } from "./overview.ts";
import type { Rows } from "./rows.ts";
import type { Run } from "./run.ts";

/** Event count at which drawing the overview takes longer than a frame. */
const DEFER_EVENTS_MIN = 10_000;

/** The overview of the active run. */
export class OverviewWidget {
  private readonly map = byId<HTMLCanvasElement>("map");
  private readonly cache = new WeakMap<Run, Overview>();
  private run: Run | null = null;
  private overview: Overview | null = null;
  private rows: Rows | null = null;
  private readonly diagram: () => Diagram;
  private readonly load?: (time: number) => void;

  /** `add` is called with the clicked node, to give that node a lane. `load` requests the events at a time outside the excerpt. */
  constructor(diagram: () => Diagram, add: (node: number) => void, load?: (time: number) => void) {
    this.diagram = diagram;
    this.load = load;
    const { map } = this;
    map.addEventListener("pointerdown", (pointer) => {
      map.setPointerCapture(pointer.pointerId);
      if (this.overview) add(this.overview.node(pointer.offsetY / map.clientHeight));
      this.seek(pointer);
    });
    map.addEventListener("pointermove", (pointer) => pointer.buttons === 1 && this.seek(pointer));
    new ResizeObserver(() => this.redraw()).observe(byId("stage"));
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.redraw());
  }

  /** Shows the overview if the run needs one. For long runs, drawing is deferred so that the lanes appear first. */
  show(run: Run): void {
    if (this.run === run) return;
    this.run = run;
    this.overview = this.cache.get(run) ?? null;
    byId("overview").hidden = !needsOverview(run);
    if (!needsOverview(run)) return;
    this.map.style.height = `${height(run)}px`;
    if (this.overview || run.count < DEFER_EVENTS_MIN) this.redraw();
    else requestAnimationFrame(() => setTimeout(() => this.redraw()));
  }

  /** Marks a deadline, unless it is after the last event, at which the overview ends. */
  markDeadline(run: Run, deadline: Deadline | null): void {
    const marker = byId("map-deadline");
    const position = deadline ? deadline.at / run.at[run.count - 1] : NaN;
    marker.hidden = !(position <= 1);
    marker.style.left = `${position * 100}%`;
  }

  /** Outlines the range that is visible in the viewport. */
  frame(rows: Rows): void {
    this.rows = rows;
    const { overview } = this;
    const { first } = rows;
    if (!overview || first.length === 0) return;
    const [from, to] = this.diagram()
      .visibleRows()
      .map((row) => overview.eventPosition(first[Math.min(row, first.length - 1)]));
    const { style } = byId("frame");
    [style.left, style.width] = [`${from * 100}%`, `${(to - from) * 100}%`];
  }

  /** Draws the overview at its current size. */
  redraw(): void {
    const { map, run } = this;
    if (!run || !needsOverview(run) || !map.parentElement?.clientWidth) return;
    const overview = this.overview ?? new Overview(run);
    this.overview = overview;
    this.cache.set(run, overview);
    const [width, pixelRatio] = [map.parentElement.clientWidth, window.devicePixelRatio || 1];
    [map.width, map.height] = [width * pixelRatio, overview.height * pixelRatio];
    const ctx = map.getContext("2d") as CanvasRenderingContext2D;
    ctx.scale(pixelRatio, pixelRatio);
    overview.draw(ctx, width, this.diagram().palette);
    // Outside an excerpt, the map is empty although the system is not idle.
    const [from, until] = (run.metadata.window ?? [0, Infinity]).map((it) =>
      Math.min(100, (100 * it) / (run.at[run.count - 1] || 1)),
    );
    map.style.background = `linear-gradient(90deg, transparent ${from}%, var(--paper) ${from}% ${until}%, transparent ${until}%), repeating-linear-gradient(135deg, var(--grid) 0 2px, var(--paper) 2px 7px)`;
    byId("caption").textContent = overview.caption;
    map.setAttribute("aria-label", overview.caption);
    if (this.rows) this.frame(this.rows);
  }

  private seek(pointer: PointerEvent): void {
    const [{ run, overview }, position] = [this, pointer.offsetX / this.map.clientWidth];
    if (!run || !overview) return;
    const [time, window] = [
      Math.max(0, Math.min(1, position)) * run.at[run.count - 1],
      run.metadata.window,
    ];
    if (this.load && window && (time < window[0] || time > window[1])) this.load(time);
    else this.diagram().reveal(overview.event(position), true);
  }
}
