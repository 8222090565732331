// The animation of the whole system, and its controls.

import { describeAsText, formatMs, nodeName } from "./describe.ts";
import { byId, el } from "./dom.ts";
import { type Point, layout } from "./layout.ts";
import { NONE, type Run } from "./run.ts";
import type { Palette } from "./scene.ts";
import { type Picked, type Timeline, timelineOf } from "./timeline.ts";
import {
  LABELED_NODES_MAX,
  type Surface,
  type Target,
  drawBands,
  drawFrame,
  phaseColor,
} from "./topology.ts";

/** The time that a message with the median latency takes on screen at normal speed, in milliseconds. */
const FLIGHT_MS = 700;
/** The height of one labeled band, and of all bands of a large system, in pixels. */
const [BAND_HEIGHT, BANDS_HEIGHT] = [13, 64];

/** The maximum distance of a click from its target, in pixels. */
const PICK_RADIUS = 24;

/** The callbacks of the animation. */
export interface AnimationHost {
  palette(): Palette;
  select(event: number): void;
  /** Scrolls the lanes to an event. */
  reveal(event: number): void;
  /** Requests the events around a time outside the excerpt. */
  load?(time: number): void;
  /** Offers the actions on a node or a message. */
  pick?(picked: Picked): void;
}

/** The animation of one run. It takes over the controls from the previous one. */
export class RunAnimation {
  readonly timeline: Timeline;
  private readonly positions: Point[];
  private readonly slider = byId<HTMLInputElement>("slider");
  /** The last event that has occurred, and the current time in nanoseconds. */
  event = NONE;
  time = 0;
  private targets: Target[] = [];
  /** The ID of the requested frame, or 0 while paused. */
  private frame = 0;
  readonly run: Run;
  private readonly host: AnimationHost;

  constructor(run: Run, host: AnimationHost) {
    this.run = run;
    this.host = host;
    this.timeline = timelineOf(run);
    this.positions = layout(this.timeline);
    byId("play").onclick = () => (this.frame ? this.pause() : this.play());
    byId("topology").onclick = (click) => this.pickAt(click);
    byId("back").onclick = () => this.event > 0 && host.select(this.event - 1);
    byId("forward").onclick = () => this.event + 1 < run.count && host.select(this.event + 1);
    this.slider.oninput = () => this.jump(this.slider.valueAsNumber * this.timeline.duration);
    byId("bands").onclick = (click) =>
      this.jump((click.offsetX / byId("bands").clientWidth) * this.timeline.duration);
  }

  /** Pauses just after an event. */
  goTo(event: number): void {
    this.pause();
    [this.event, this.time] = [event, this.timeline.timeOf(event)];
    this.draw();
  }

  /** Pauses, and picks the nearest node or message. */
  private pickAt({ offsetX, offsetY, clientX: x, clientY: y }: MouseEvent): void {
    const distance = ({ point }: Target) => Math.hypot(point[0] - offsetX, point[1] - offsetY);
    const [nearest] = this.targets
      .filter((it) => distance(it) < PICK_RADIUS)
      .sort((a, b) => distance(a) - distance(b));
    this.pause();
    if (nearest) this.pick(nearest, { x, y });
  }

  private pick({ kind, index }: Target, anchor: Picked["anchor"]): void {
    const { run, event, time } = this;
    const send = kind === "message" ? index : NONE;
    const node = send === NONE ? index : run.node[send];
    this.host.pick?.({ run, event, time, send, node, anchor });
  }

  /** Covers each labeled node with a button, so that the keyboard reaches it. The buttons outlast an edit, and keep the focus. */
  private placeNodeButtons(): void {
    const container = byId("node-buttons");
    const hasButtons = this.host.pick !== undefined && this.run.nodes <= LABELED_NODES_MAX;
    const nodes = this.targets.filter((it) => hasButtons && it.kind === "node");
    if (container.children.length !== nodes.length)
      container.replaceChildren(...nodes.map(() => el("button", { type: "button" })));
    for (const target of nodes) {
      const button = container.children[target.index] as HTMLElement;
      button.ariaLabel = `Actions on ${this.run.nameOf(target.index)}`;
      [button.style.left, button.style.top] = target.point.map((it) => `${it}px`);
      button.onclick = ({ detail }) => {
        const { right: x, top: y } = button.getBoundingClientRect();
        this.pause();
        this.pick(target, { x, y, isKeyboard: detail === 0 });
      };
    }
  }

  private jump(time: number): void {
    if (this.host.load && (time < this.period[0] || time > this.period[1])) this.host.load(time);
    else this.seek(time);
  }

  pause(): void {
    cancelAnimationFrame(this.frame);
    this.frame = 0;
    byId("play").textContent = "Play";
  }

  /** Draws everything, as is needed after a change of size or colors. */
  redraw(): void {
    const { run, timeline } = this;
    const names =
      run.nodes <= LABELED_NODES_MAX
        ? timeline.changes.map((_, node) =>
            el("span", {}, run.metadata.roles?.[node] ?? nodeName(node)),
          )
        : [];
    byId("band-names").replaceChildren(...names);
    byId("bands").style.height = `${names.length * BAND_HEIGHT || BANDS_HEIGHT}px`;
    const palette = this.host.palette();
    const entries = timeline.phases.map((phase) => [phase, phaseColor(timeline, palette, phase)]);
    if (run.intervals.some((it) => it.down)) entries.push(["down", palette.faint]);
    if (run.intervals.length > 0) entries.push(["fault", palette.bad]);
    byId("legend").replaceChildren(
      ...entries.map(([name, color]) => {
        const swatch = el("i");
        swatch.style.background = color;
        return el("span", {}, swatch, name);
      }),
    );
    drawBands(this.surface("bands"), timeline);
    this.draw();
    this.placeNodeButtons();
  }

  /** The period that can be played. */
  private get period(): [number, number] {
    return this.run.metadata.window ?? [0, this.timeline.duration];
  }

  private play(): void {
    const {
      timeline,
      period: [start, end],
    } = this;
    if (this.time >= end) this.seek(start);
    byId("play").textContent = "Pause";
    let previous: number | undefined;
    const advance = (now: number) => {
      // A hidden tab gets no frames, and must not skip ahead when it returns.
      const elapsed = Math.min(100, now - (previous ?? now));
      previous = now;
      const time =
        this.time +
        (elapsed / FLIGHT_MS) * timeline.latency * Number(byId<HTMLSelectElement>("speed").value);
      const isIdle = time > timeline.timeOf(this.event) + timeline.latency;
      this.seek(
        isIdle ? Math.max(time, timeline.timeOf(this.event + 1) - timeline.latency / 4) : time,
      );
      if (this.time < end) this.frame = requestAnimationFrame(advance);
      else this.pause();
    };
    this.frame = requestAnimationFrame(advance);
  }

  /** Moves to a time. */
  seek(time: number): void {
    this.time = Math.max(this.period[0], Math.min(this.period[1], time));
    this.event = this.timeline.eventAt(this.time);
    // Scrolling the lanes in every frame would make playback stutter.
    if (!this.frame && this.event !== NONE) this.host.reveal(this.event);
    this.draw();
  }

  private draw(): void {
    const { run, event, time, timeline, slider } = this;
    this.targets = drawFrame(this.surface("topology"), timeline, this.positions, event, time);
    slider.valueAsNumber = time / timeline.duration;
    slider.ariaValueText = byId("clock").textContent = `${formatMs(time)} ms`;
    byId("last-event").textContent = event === NONE ? "" : describeAsText(run, event);
  }

  /** Clears a canvas and fits its resolution to its size. */
  private surface(id: string): Surface {
    const canvas = byId<HTMLCanvasElement>(id);
    const [width, height, ratio] = [canvas.clientWidth, canvas.clientHeight, devicePixelRatio];
    [canvas.width, canvas.height] = [width * ratio, height * ratio];
    const ctx = canvas.getContext("2d") as CanvasRenderingContext2D;
    ctx.scale(ratio, ratio);
    [ctx.font, ctx.textBaseline] = [`12px ${getComputedStyle(canvas).fontFamily}`, "middle"];
    return { ctx, width, height, palette: this.host.palette() };
  }
}
