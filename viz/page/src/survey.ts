// The overview widget above the lanes. It draws the overview, outlines the viewport, and scrolls the diagram on click or drag.

import { Curves } from "./curves.ts";
import type { Diagram } from "./diagram.ts";
import { the } from "./dom.ts";
import { Overview, height, wanted } from "./overview.ts";
import type { Axis, Rows } from "./rows.ts";
import type { Run } from "./run.ts";

/** Event count at which drawing the overview takes longer than a frame. */
const LONG = 10_000;

/** The overview of the active run. */
export class Survey {
  private readonly map = the<HTMLCanvasElement>("map");
  private readonly known = new Map<Run, Overview>();
  private readonly curves = new Curves();
  private run: Run | null = null;
  private overview: Overview | null = null;
  private axis: Axis = "time";
  private rows: Rows | null = null;

  /** `add` is called with the clicked node, to give that node a lane. */
  constructor(private readonly diagram: () => Diagram, add: (node: number) => void) {
    const { map } = this;
    map.addEventListener("pointerdown", (pointer) => {
      map.setPointerCapture(pointer.pointerId);
      if (this.overview) add(this.overview.node(pointer.offsetY / map.clientHeight));
      this.go(pointer);
    });
    map.addEventListener("pointermove", (pointer) => pointer.buttons === 1 && this.go(pointer));
    the("curves").addEventListener("pointerdown", (pointer) => this.go(pointer));
    the("curves").addEventListener("pointermove", (pointer) => pointer.buttons === 1 && this.go(pointer));
    addEventListener("resize", () => this.draw());
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.draw());
  }

  /** Shows the overview if the run needs one. For long runs, drawing is deferred so that the lanes appear first. */
  show(run: Run, axis: Axis): void {
    if (this.run === run && this.axis === axis) return;
    [this.run, this.axis] = [run, axis];
    this.overview = this.known.get(run) ?? null;
    the("overview").hidden = !wanted(run);
    if (!wanted(run)) return;
    this.map.style.height = `${height(run)}px`;
    if (this.overview || run.count < LONG) this.draw();
    else requestAnimationFrame(() => setTimeout(() => this.draw()));
  }

  /** Outlines the range that is visible in the viewport. */
  frame(rows: Rows): void {
    this.rows = rows;
    const { overview } = this;
    const { first } = rows;
    if (!overview || first.length === 0) return;
    const [from, to] = this.diagram().window().map((row) => overview.place(first[Math.min(row, first.length - 1)], this.axis));
    const { style } = the("frame");
    [style.left, style.width] = [`${from * 100}%`, `${(to - from) * 100}%`];
  }

  private draw(): void {
    const { map, run } = this;
    if (!run || !wanted(run)) return;
    const overview = this.overview ?? new Overview(run);
    this.overview = overview;
    this.known.set(run, overview);
    const [width, sharp] = [map.parentElement?.clientWidth ?? 0, window.devicePixelRatio || 1];
    [map.width, map.height] = [width * sharp, overview.height * sharp];
    const ink = map.getContext("2d") as CanvasRenderingContext2D;
    ink.scale(sharp, sharp);
    overview.draw(ink, width, this.axis, this.diagram().inks);
    this.curves.draw(run, overview, width, this.axis, this.diagram().inks);
    the("caption").textContent = overview.caption;
    map.setAttribute("aria-label", overview.caption);
    if (this.rows) this.frame(this.rows);
  }

  private go(pointer: PointerEvent): void {
    if (this.overview) this.diagram().reveal(this.overview.event(pointer.offsetX / this.map.clientWidth, this.axis), true);
  }
}
