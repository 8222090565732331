// Time series charts: one chart per metric, with faults shaded.

import type { MetricSeries } from "./data.ts";
import { el, byId } from "./dom.ts";
import type { Palette } from "./scene.ts";
import type { Run } from "./run.ts";
import { formatDuration, formatCount } from "./describe.ts";

/** Chart height, in pixels. */
const HEIGHT = 104;

/** Formats a metric value with its unit. */
export function formatValue(value: number, unit: string): string {
  const short = Number(value.toPrecision(3));
  if (unit === "ns") return formatDuration(value);
  if (unit === "fraction") return `${Number((100 * value).toPrecision(3))} %`;
  return [formatCount(short), unit].filter(Boolean).join(" ");
}

/** Renders the labels of a time axis from 0 to `end`, at about `count` round times. */
export function renderAxis(end: number, count: number): HTMLElement {
  const magnitude = 10 ** Math.floor(Math.log10(Math.max(1, end / count)));
  const step = magnitude * ([1, 2, 5].find((it) => it * magnitude * count >= end) ?? 10);
  return el("div", { class: "axis" }, ...Array.from({ length: Math.ceil((0.9 * end) / step) }, (_, index) => {
    const label = el("span", {}, index === 0 ? "0" : formatDuration(index * step));
    label.style.left = `${(100 * index * step) / end}%`;
    return label;
  }));
}

/** Draws a run's charts. `seek` receives the time of a click. */
export function drawCharts(run: Run, palette: Palette, seek: (time: number) => void): void {
  const [container, metrics] = [byId("series"), run.metadata.metrics ?? []];
  const [width, end] = [container.clientWidth, Math.max(1, ...metrics.map((it) => it.points.at(-1)?.[0] ?? 0))];
  const x = (time: number) => (time / end) * width;
  const charts = metrics.map((series) => {
    const samples = series.points.filter((point): point is [number, number] => point[1] !== null);
    const max = Math.max(...samples.map(([, value]) => value), 0);
    const summary = samples.length === 0 ? "no data" : `0 to ${formatValue(max, series.unit)}`;
    const label = el("small", {}, summary);
    const canvas = el("canvas", { role: "img", "aria-label": `${series.name} over time: ${summary}` });
    canvas.onmousemove = (move) => {
      const nearest = samples.reduce((one, other) => (Math.abs(x(other[0]) - move.offsetX) < Math.abs(x(one[0]) - move.offsetX) ? other : one), samples[0]);
      if (nearest) label.textContent = `${formatValue(nearest[1], series.unit)} at ${formatDuration(nearest[0])}`;
    };
    canvas.onmouseleave = () => (label.textContent = summary);
    canvas.onclick = (click) => seek((click.offsetX / width) * end);
    drawSeries(canvas, run, series, max, x, width, palette);
    return el("div", { class: "chart" }, el("b", {}, series.name), " ", label, canvas, renderAxis(end, width / 100));
  });
  const legend = charts.length > 0 && run.intervals.length > 0 ? [el("p", { class: "facts" }, "A fault is active in the shaded periods.")] : [];
  container.replaceChildren(...charts, ...legend);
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
  for (const y of [1.5, HEIGHT / 2, HEIGHT - 0.5]) ctx.strokeRect(0, y, width, 0);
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
