// Time series charts below the overview, on the same axis: one chart per metric, with faults shaded.

import type { MetricSeries } from "./data.ts";
import { el, byId } from "./dom.ts";
import type { Palette } from "./scene.ts";
import type { Overview } from "./overview.ts";
import type { Axis } from "./rows.ts";
import type { Run } from "./run.ts";
import { formatDuration, formatCount } from "./describe.ts";

/** Chart height, in pixels. */
const HEIGHT = 34;

/** Formats a metric value with its unit. */
export function formatValue(value: number, unit: string): string {
  const short = Number(value.toPrecision(3));
  if (unit === "ns") return formatDuration(value);
  if (unit === "fraction") return `${Number((100 * value).toPrecision(3))} %`;
  return [formatCount(short), unit].filter(Boolean).join(" ");
}

/** The container of the time series charts. */
export class MetricCharts {
  private readonly container = byId("charts");

  /** Draws a run's charts at the width of its overview. */
  draw(run: Run, overview: Overview, width: number, axis: Axis, palette: Palette): void {
    const metrics = run.metadata.metrics ?? [];
    const charts = metrics.map((series) => {
      const samples = series.points.filter((point): point is [number, number] => point[1] !== null);
      const max = Math.max(...samples.map(([, value]) => value), 0);
      const summary = samples.length === 0 ? "no data" : `max ${formatValue(max, series.unit)}`;
      const label = el("small", {}, summary);
      const canvas = el("canvas", { role: "img", "aria-label": `${series.name} over time: ${summary}` });
      const x = (time: number) => overview.timePosition(time, axis) * width;
      canvas.addEventListener("mousemove", (move) => {
        const nearest = samples.reduce((one, other) => (Math.abs(x(other[0]) - move.offsetX) < Math.abs(x(one[0]) - move.offsetX) ? other : one), samples[0]);
        if (nearest) label.textContent = `${formatValue(nearest[1], series.unit)} at ${formatDuration(nearest[0])}`;
      });
      canvas.addEventListener("mouseleave", () => (label.textContent = summary));
      drawSeries(canvas, run, series, max, x, width, palette);
      return el("div", { class: "chart" }, el("span", {}, series.name, " ", label), canvas);
    });
    this.container.replaceChildren(...charts);
  }
}

function drawSeries(canvas: HTMLCanvasElement, run: Run, { points }: MetricSeries, max: number, x: (time: number) => number, width: number, palette: Palette): void {
  const pixelRatio = window.devicePixelRatio || 1;
  [canvas.width, canvas.height] = [width * pixelRatio, HEIGHT * pixelRatio];
  canvas.style.height = `${HEIGHT}px`;
  const ctx = canvas.getContext("2d") as CanvasRenderingContext2D;
  ctx.scale(pixelRatio, pixelRatio);
  // Use a single path so that overlapping faults are not shaded darker.
  ctx.beginPath();
  for (const interval of run.intervals) {
    if (interval.from === 0 && interval.to === run.count) continue;
    const [from, to] = [x(run.at[interval.from]), interval.to < run.count ? x(run.at[interval.to]) : width];
    ctx.rect(from, 0, Math.max(1, to - from), HEIGHT);
  }
  ctx.fillStyle = palette.shade;
  ctx.fill();
  ctx.strokeStyle = palette.grid;
  ctx.strokeRect(0, HEIGHT - 0.5, width, 0);
  ctx.strokeStyle = palette.accent;
  ctx.lineWidth = 1.5;
  ctx.lineJoin = "round";
  ctx.beginPath();
  ctx.lineCap = "round";
  let isConnected = false;
  for (const [time, value] of points) {
    if (value !== null) {
      const [px, y] = [x(time), HEIGHT - 2 - (value / (max || 1)) * (HEIGHT - 4)];
      // Draw an isolated point as a dot.
      if (!isConnected) ctx.moveTo(px - 1, y);
      ctx.lineTo(px, y);
    }
    isConnected = value !== null;
  }
  ctx.stroke();
}
