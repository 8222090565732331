// Time series charts below the overview, on the same axis: one chart per metric, with faults shaded.

import type { Course } from "./data.ts";
import { el, the } from "./dom.ts";
import type { Inks } from "./draw.ts";
import type { Overview } from "./overview.ts";
import type { Axis } from "./rows.ts";
import type { Run } from "./run.ts";
import { length, many } from "./words.ts";

/** Chart height, in pixels. */
const HEIGHT = 34;

/** Formats a metric value with its unit. */
export function figure(value: number, unit: string): string {
  const short = Number(value.toPrecision(3));
  if (unit === "ns") return length(value);
  if (unit === "share") return `${Number((100 * value).toPrecision(3))} %`;
  return [many(short), unit].filter(Boolean).join(" ");
}

/** The container of the time series charts. */
export class Curves {
  private readonly place = the("curves");

  /** Draws a run's charts at the width of its overview. */
  draw(run: Run, overview: Overview, width: number, axis: Axis, inks: Inks): void {
    const courses = run.about.courses ?? [];
    const drawn = courses.map((course) => {
      const known = course.points.filter((point): point is [number, number] => point[1] !== null);
      const most = Math.max(...known.map(([, value]) => value), 0);
      const told = known.length === 0 ? "no data" : `max ${figure(most, course.unit)}`;
      const label = el("small", {}, told);
      const canvas = el("canvas", { role: "img", "aria-label": `${course.name} over time: ${told}` });
      const x = (time: number) => overview.placeOf(time, axis) * width;
      canvas.addEventListener("mousemove", (move) => {
        const near = known.reduce((one, other) => (Math.abs(x(other[0]) - move.offsetX) < Math.abs(x(one[0]) - move.offsetX) ? other : one), known[0]);
        if (near) label.textContent = `${figure(near[1], course.unit)} at ${length(near[0])}`;
      });
      canvas.addEventListener("mouseleave", () => (label.textContent = told));
      sketch(canvas, run, course, most, x, width, inks);
      return el("div", { class: "course" }, el("span", {}, course.name, " ", label), canvas);
    });
    this.place.replaceChildren(...drawn);
  }
}

function sketch(canvas: HTMLCanvasElement, run: Run, { points }: Course, most: number, x: (time: number) => number, width: number, inks: Inks): void {
  const sharp = window.devicePixelRatio || 1;
  [canvas.width, canvas.height] = [width * sharp, HEIGHT * sharp];
  canvas.style.height = `${HEIGHT}px`;
  const ink = canvas.getContext("2d") as CanvasRenderingContext2D;
  ink.scale(sharp, sharp);
  // Use a single path so that overlapping faults are not shaded darker.
  ink.beginPath();
  for (const span of run.spans) {
    if (span.from === 0 && span.to === run.count) continue;
    const [from, to] = [x(run.at[span.from]), span.to < run.count ? x(run.at[span.to]) : width];
    ink.rect(from, 0, Math.max(1, to - from), HEIGHT);
  }
  ink.fillStyle = inks.shade;
  ink.fill();
  ink.strokeStyle = inks.grid;
  ink.strokeRect(0, HEIGHT - 0.5, width, 0);
  ink.strokeStyle = inks.accent;
  ink.lineWidth = 1.5;
  ink.lineJoin = "round";
  ink.beginPath();
  ink.lineCap = "round";
  let isOn = false;
  for (const [time, value] of points) {
    if (value !== null) {
      const [place, y] = [x(time), HEIGHT - 2 - (value / (most || 1)) * (HEIGHT - 4)];
      // Draw an isolated point as a dot.
      if (!isOn) ink.moveTo(place - 1, y);
      ink.lineTo(place, y);
    }
    isOn = value !== null;
  }
  ink.stroke();
}
