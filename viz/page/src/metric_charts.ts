// Time series charts: one chart per metric, with faults shaded.

import type { MetricSeries } from "./data.ts";
import { el, byId } from "./dom.ts";
import type { Palette } from "./scene.ts";
import type { Run } from "./run.ts";
import { formatDuration, formatCount } from "./describe.ts";

/** Chart height, and the width of the value axis in the style sheet, in pixels. */
const [HEIGHT, AXIS_WIDTH] = [104, 76];
/** Maximum number of steps on the value axis. */
const TICK_STEPS = 4;

/** Formats a metric value with its unit. */
export function formatValue(value: number, unit: string): string {
  const short = Number(value.toPrecision(3));
  if (unit === "ns") return formatDuration(value);
  if (unit === "fraction") return `${Number((100 * value).toPrecision(3))} %`;
  return [formatCount(short), unit].filter(Boolean).join(" ");
}

/** Returns the smallest round step of which `count` reach `end`. */
function roundStep(end: number, count: number): number {
  const magnitude = 10 ** Math.floor(Math.log10(end / count));
  return magnitude * ([1, 2, 5].find((it) => it * magnitude * count >= end) ?? 10);
}

/** Returns round values from 0 to at least `max`. */
function valueTicks(max: number): number[] {
  const step = max > 0 ? roundStep(max, TICK_STEPS) : 1;
  return Array.from({ length: Math.max(1, Math.ceil(max / step)) + 1 }, (_, index) => index * step);
}

/** Renders the labels of a time axis from 0 to `end`, at about `count` round times. */
export function renderAxis(end: number, count: number): HTMLElement {
  const step = Math.max(1, roundStep(end, count));
  return el(
    "div",
    { class: "axis" },
    ...Array.from({ length: Math.ceil((0.9 * end) / step) }, (_, index) => {
      const label = el("span", {}, index === 0 ? "0" : formatDuration(index * step));
      label.style.left = `${(100 * index * step) / end}%`;
      return label;
    }),
  );
}

/** Draws a run's charts. `seek` receives the time of a click. */
export function drawCharts(run: Run, palette: Palette, seek: (time: number) => void): void {
  const [container, metrics] = [byId("series"), run.metadata.metrics ?? []];
  const [width, end] = [
    container.clientWidth - AXIS_WIDTH,
    Math.max(1, ...metrics.map((it) => it.points.at(-1)?.[0] ?? 0)),
  ];
  const x = (time: number) => (time / end) * width;
  const charts = metrics.map((series) => {
    const samples = series.points.filter((point): point is [number, number] => point[1] !== null);
    const max = Math.max(...samples.map(([, value]) => value), 0);
    const summary = samples.length === 0 ? "no data" : `0 to ${formatValue(max, series.unit)}`;
    const label = el("small", {}, summary);
    const canvas = el("canvas", {
      role: "img",
      "aria-label": `${series.name} over time: ${summary}`,
    });
    canvas.onmousemove = (move) => {
      const nearest = samples.reduce(
        (one, other) =>
          Math.abs(x(other[0]) - move.offsetX) < Math.abs(x(one[0]) - move.offsetX) ? other : one,
        samples[0],
      );
      if (nearest)
        label.textContent = `${formatValue(nearest[1], series.unit)} at ${formatDuration(nearest[0])}`;
    };
    canvas.onmouseleave = () => (label.textContent = summary);
    canvas.onclick = (click) => seek((click.offsetX / width) * end);
    const ticks = valueTicks(max);
    drawSeries(canvas, run, series, ticks, x, width, palette);
    // Such a label would not fit beside the chart, and the heading has the unit.
    const tickUnit = series.unit === "per second" ? "" : series.unit;
    const valueAxis = el(
      "div",
      { class: "value-axis" },
      ...ticks.map((it) => el("span", {}, it === 0 ? "0" : formatValue(it, tickUnit))),
    );
    return el(
      "div",
      { class: "chart" },
      el("p", {}, el("b", {}, series.name), " ", label),
      valueAxis,
      canvas,
      renderAxis(end, width / 100),
    );
  });
  const legend =
    charts.length > 0 && run.intervals.length > 0
      ? [el("p", { class: "facts" }, "A fault is active in the shaded periods.")]
      : [];
  container.replaceChildren(...charts, ...legend);
}

function drawSeries(
  canvas: HTMLCanvasElement,
  run: Run,
  { points }: MetricSeries,
  ticks: number[],
  x: (time: number) => number,
  width: number,
  palette: Palette,
): void {
  const pixelRatio = window.devicePixelRatio || 1;
  [canvas.width, canvas.height] = [width * pixelRatio, HEIGHT * pixelRatio];
  canvas.style.height = `${HEIGHT}px`;
  const ctx = canvas.getContext("2d") as CanvasRenderingContext2D;
  ctx.scale(pixelRatio, pixelRatio);
  // Use a single path so that overlapping faults are not shaded darker.
  ctx.beginPath();
  for (const interval of run.intervals) {
    if (interval.from === 0 && interval.to === run.count) continue;
    const [from, to] = [
      x(run.at[interval.from]),
      interval.to < run.count ? x(run.at[interval.to]) : width,
    ];
    ctx.rect(from, 0, Math.max(1, to - from), HEIGHT);
  }
  ctx.fillStyle = palette.shade;
  ctx.fill();
  ctx.strokeStyle = palette.grid;
  const yOf = (value: number) => HEIGHT - 2 - (value / ticks[ticks.length - 1]) * (HEIGHT - 4);
  for (const tick of ticks) ctx.strokeRect(0, Math.round(yOf(tick)) + 0.5, width, 0);
  ctx.strokeStyle = palette.accent;
  ctx.lineWidth = 1.5;
  ctx.lineJoin = "round";
  ctx.beginPath();
  ctx.lineCap = "round";
  let isConnected = false;
  for (const [time, value] of points) {
    if (value !== null) {
      const [px, y] = [x(time), yOf(value)];
      // Draw an isolated point as a dot.
      if (!isConnected) ctx.moveTo(px - 1, y);
      ctx.lineTo(px, y);
    }
    isConnected = value !== null;
  }
  ctx.stroke();
}
