// The space-time diagram: rows with a timestamp, the lanes and a description. Only rows in the viewport are rendered.

import { Arrows } from "./arrows.ts";
import { el, querySelector } from "./dom.ts";
import { ARROWS_MAX, positionOf, draw, isRowHighlighted } from "./draw.ts";
import type { Failure } from "./failure.ts";
import type { Lanes } from "./lanes.ts";
import type { Highlights } from "./highlight.ts";
import { renderDescription, renderWrapped, stateAfter, wrappedRows } from "./row_text.ts";
import { type Rows, eventsOf, rowAt, stretch } from "./rows.ts";
import { NONE, type Run } from "./run.ts";
import type { Palette, Scene } from "./scene.ts";
import type { Picked } from "./timeline.ts";
import { formatDuration, formatCount, formatMs, nodeName, describeAsText } from "./describe.ts";

/** Maximum element height that browsers support, in pixels. */
const HEIGHT_MAX = 16_000_000;
/** Minimum row height for showing descriptions. */
const DESCRIPTION_HEIGHT_MIN = 15;
/** Maximum distance of a click from an arrow, in pixels. */
const HIT_RADIUS = 6;

/** Padding above the first row. */
const PADDING_TOP = 8;
/** The description width below which node summaries are omitted, in pixels. */
const SUMMARY_WIDTH_MIN = 300;
/** The height of a line of wrapped text, unless the rows are lower, in pixels. */
const WRAPPED_LINE_MAX = 18;
/** The maximum lane width beside the steps of a report, whose text is long, in pixels. */
const REPORT_LANE_MAX = 56;
/** Width of the timestamp column, followed by the minimum and maximum lane width. */
const TIME_COLUMN_WIDTH = 80;
const [LANE_MIN, LANE_MAX] = [24, 96];
/** The width that lanes leave to the descriptions unless the lanes have their minimum width, in pixels. */
const DESCRIPTION_WIDTH_MIN = 360;

/** Labels for the reasons that a run can end. */
const STOP_REASONS: Record<string, string> = {
  quiescent: "the system is idle",
  time: "time limit reached",
  events: "event limit reached",
  memory: "memory limit reached",
  panic: "an error ended the run",
};

/** The contents of a diagram. */
export interface DiagramContent {
  run: Run;
  rows: Rows;
  lanes: Lanes;
  highlights: Highlights | null;
  selected: number;
  line: number;
  failure: Failure | null;
  /** The event at which this run diverges from the other run. */
  divergence: number;
  /** Whether the other run has a diverging event, and this one has none in its place. */
  lacksDivergence: boolean;
}

/** Callbacks for user actions in the diagram. */
export interface Actions {
  select(event: number): void;
  expand(row: number): void;
  pickNode(node: number, anchor: Picked["anchor"]): void;
  showAllLanes(): void;
  pickEvent(event: number, anchor: Picked["anchor"]): void;
  moved(): void;
  /** Called when the user scrolls the diagram. */
  scrolled(): void;
}

/** A diagram bound to its DOM elements. */
export class Diagram {
  private readonly scroll: HTMLElement;
  private readonly spacer: HTMLElement;
  private readonly lines: HTMLElement;
  private readonly names: HTMLElement;
  private readonly canvas: HTMLCanvasElement;
  private readonly arrows = new WeakMap<Run, Arrows>();
  /** The contents, whose rows have been stretched for their text at the width `fittedWidth`. */
  private content: DiagramContent | null = null;
  private evenRows: Rows | null = null;
  private fittedWidth = 0;
  /** Padding below the last row, in pixels. */
  private paddingBottom = 40;
  palette = readPalette();
  private isRenderScheduled = false;
  private readonly name: string;
  private readonly actions: Actions;

  /** `name` prefixes the row IDs, which keeps them unique across diagrams. */
  constructor(root: HTMLElement, name: string, actions: Actions) {
    this.name = name;
    this.actions = actions;
    [this.scroll, this.spacer, this.lines, this.names] = [
      ".scroll",
      ".spacer",
      ".lines",
      ".names",
    ].map((part) => querySelector(root, part));
    this.canvas = querySelector<HTMLCanvasElement>(root, "canvas");
    this.scroll.addEventListener(
      "scroll",
      () => {
        this.scheduleRender();
        if (root.matches(":hover")) this.actions.scrolled();
      },
      { passive: true },
    );
    new ResizeObserver(() => this.scheduleRender()).observe(this.scroll);
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () =>
      this.reloadColors(),
    );
    this.canvas.addEventListener("click", (click) => {
      const event = this.nearestEvent(click.offsetX, click.offsetY);
      if (event !== NONE) this.click(event, click);
    });
    this.scroll.addEventListener("keydown", (key) => {
      const row = this.lines.querySelector(".selected .description")?.getBoundingClientRect();
      if (key.key !== "Enter" || !row || !this.content) return;
      key.preventDefault();
      this.actions.pickEvent(this.content.selected, {
        x: row.left,
        y: row.bottom,
        isKeyboard: true,
      });
    });
    this.canvas.addEventListener("mousemove", (move) => {
      const event = this.nearestEvent(move.offsetX, move.offsetY);
      this.canvas.title =
        event === NONE || !this.content ? "" : describeAsText(this.content.run, event);
    });
  }

  private click(event: number, { clientX: x, clientY: y }: MouseEvent): void {
    this.actions.select(event);
    this.actions.pickEvent(event, { x, y });
  }

  /** Reloads the colors from the style sheet. */
  reloadColors(): void {
    this.palette = readPalette();
    this.scheduleRender();
  }

  /** Replaces the contents, keeping the event `anchor` at its screen position. */
  show(content: DiagramContent, anchor = NONE): void {
    const before =
      anchor === NONE || this.content?.run !== content.run
        ? null
        : this.top(anchor) - this.offset();
    this.content = content;
    this.evenRows = content.rows;
    this.fitRows();
    if (before !== null) this.jump(this.top(anchor) - before);
    this.renderHeaders();
    this.render();
  }

  /** Makes the rows that must not be cut as high as their text is. */
  private fitRows(): void {
    const content = { ...(this.content as DiagramContent), rows: this.evenRows as Rows };
    const { line, lanes } = content;
    const textLine = Math.min(line, WRAPPED_LINE_MAX);
    this.lines.style.setProperty("--text-line", `${textLine}px`);
    this.lines.style.setProperty("--text-margin", `${(line - textLine) / 2}px`);
    const wrapped = line < DESCRIPTION_HEIGHT_MIN ? [] : [...wrappedRows(content)];
    const texts = wrapped.map((row) => renderWrapped(content, row));
    for (const text of texts)
      text.style.left = `${TIME_COLUMN_WIDTH + lanes.node.length * this.lane()}px`;
    this.lines.replaceChildren(
      ...texts.map((text) => positioned(el("div", { class: "line" }, text), 0, 0, line)),
    );
    const extra = wrapped.map((row, index): [number, number] => [
      row,
      Math.max(0, texts[index].offsetHeight / line - 1),
    ]);
    this.content = { ...content, rows: stretch(content.rows, new Map(extra)) };
    this.fittedWidth = this.scroll.clientWidth;
    this.resizeSpacer();
  }

  /** Scrolls an event into the viewport, with a margin. */
  reveal(event: number, middle = false): void {
    if (!this.content || event === NONE) return;
    const [y, window] = [this.top(event), this.scroll.clientHeight];
    const [offset, room] = [this.offset(), Math.min(window / 4, 3 * this.content.line)];
    if (middle) this.jump(y - window / 2);
    else if (y < offset + room) this.jump(y - room);
    else if (y > offset + window - room - this.content.line)
      this.jump(y - window + room + this.content.line);
    this.render();
  }

  /** Centers the viewport on the deadline, if there is one. */
  revealDeadline(): void {
    const { rows, line } = this.content as DiagramContent;
    if (!rows.deadline) return;
    this.jump(rows.deadline.top * line - this.scroll.clientHeight / 2);
    this.render();
  }

  /** Scrolls to the highlighted events and the deadline if all of them fit in the viewport, and to `middle` otherwise. */
  open(middle: number): void {
    const { highlights, rows, line, selected } = this.content as DiagramContent;
    const [first, last] = highlights
      ? [highlights.findIndex(Boolean), highlights.findLastIndex(Boolean)]
      : [NONE, NONE];
    if (first === NONE) return this.revealDeadline();
    const room = 1.5 * line;
    const tops = [this.top(first), this.top(last)];
    if (rows.deadline && selected === NONE) tops.push(rows.deadline.top * line);
    if (Math.max(...tops) - Math.min(...tops) + 3 * room < this.scroll.clientHeight) {
      this.jump(Math.min(...tops) - room);
      this.render();
    } else if (middle === NONE) {
      this.revealDeadline();
    } else {
      // Show more events before the target than after it, and avoid clipping the top row.
      this.jump(
        rows.top[rowAt(rows, (this.top(middle) - 0.7 * this.scroll.clientHeight) / line)] * line,
      );
      const offset = this.offset();
      const topRow = rowAt(rows, (offset + 1) / line);
      if (rows.top[topRow] * line < offset - 1) {
        // At the end of the diagram, add bottom padding so that the next row can scroll to the top.
        const next = rows.top[topRow + 1] * line;
        this.paddingBottom += next - offset;
        this.resizeSpacer();
        this.jump(next);
      }
      this.render();
    }
  }

  /** Returns the virtual time at the center of the viewport. */
  time(): number {
    const { run, rows, line } = this.content as DiagramContent;
    const row = rowAt(rows, (this.offset() + this.scroll.clientHeight / 2) / line);
    return run.at[rows.first[row]] ?? 0;
  }

  /** Centers the viewport on a virtual time. */
  follow(time: number): void {
    if (!this.content) return;
    const { run, rows, line } = this.content;
    let [low, high] = [0, rows.first.length - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (run.at[rows.first[middle]] < time) low = middle + 1;
      else high = middle;
    }
    this.jump((rows.top[low] ?? 0) * line - this.scroll.clientHeight / 2);
  }

  /** Returns the first and last row in the viewport. */
  visibleRows(): [number, number] {
    const { rows, line } = this.content as DiagramContent;
    const offset = this.offset() / line;
    return [rowAt(rows, offset), rowAt(rows, offset + this.scroll.clientHeight / line)];
  }

  /** Scrolls to a vertical offset, in diagram pixels. */
  jump(top: number): void {
    this.scroll.scrollTop = Math.max(0, top + PADDING_TOP) / this.scale();
  }

  /** Returns the total height of the diagram, in pixels. */
  height(): number {
    const { rows, line } = this.content as DiagramContent;
    return (
      Math.max(rows.top[rows.event.length], rows.deadline?.top ?? 0) * line +
      PADDING_TOP +
      this.paddingBottom
    );
  }

  private resizeSpacer(): void {
    this.spacer.style.height = `${Math.min(this.height(), HEIGHT_MAX)}px`;
  }

  /** Returns the vertical offset of the viewport, in diagram pixels. */
  offset(): number {
    return this.scroll.scrollTop * this.scale() - PADDING_TOP;
  }

  /** Returns the number of diagram pixels per scrolled pixel. */
  private scale(): number {
    const height = this.height();
    const window = this.scroll.clientHeight;
    return height > HEIGHT_MAX ? (height - window) / (HEIGHT_MAX - window) : 1;
  }

  private top(event: number): number {
    const { rows, line } = this.content as DiagramContent;
    const row = Math.min(rows.rowOf[event], rows.event.length - 1);
    return row < 0 ? 0 : rows.top[row] * line;
  }

  private scheduleRender(): void {
    if (this.isRenderScheduled) return;
    this.isRenderScheduled = true;
    requestAnimationFrame(() => {
      this.isRenderScheduled = false;
      this.render();
    });
  }

  /** Returns the lane width, in pixels. */
  private lane(): number {
    const { lanes, line, failure } = this.content as DiagramContent;
    const room =
      this.scroll.clientWidth -
      TIME_COLUMN_WIDTH -
      (line < DESCRIPTION_HEIGHT_MIN
        ? 24
        : Math.max(DESCRIPTION_WIDTH_MIN, this.scroll.clientWidth * 0.55));
    const besideText = failure?.reported.lines.size ? REPORT_LANE_MAX : LANE_MAX;
    const maxWidth = line < DESCRIPTION_HEIGHT_MIN ? 3 * LANE_MAX : besideText;
    return Math.max(LANE_MIN, Math.min(maxWidth, Math.floor(room / lanes.node.length)));
  }

  private scene(): Scene {
    const { run } = this.content as DiagramContent;
    const arrows = this.arrows.get(run) ?? new Arrows(run);
    this.arrows.set(run, arrows);
    const [offset, height] = [this.offset(), this.scroll.clientHeight];
    return {
      ...(this.content as DiagramContent),
      arrows,
      offset,
      height,
      left: TIME_COLUMN_WIDTH,
      lane: this.lane(),
      palette: this.palette,
      late: this.content?.failure?.late ?? NONE,
      assertionText: this.content?.failure?.assertion?.expect ?? "",
    };
  }

  private render(): void {
    if (!this.content) return;
    if (this.fittedWidth !== this.scroll.clientWidth) this.fitRows();
    const scene = this.scene();
    const { lanes, height } = scene;
    const width = TIME_COLUMN_WIDTH + lanes.node.length * scene.lane;
    const pixelRatio = window.devicePixelRatio || 1;
    const { canvas } = this;
    if (
      canvas.width !== Math.round(width * pixelRatio) ||
      canvas.height !== Math.round(height * pixelRatio)
    ) {
      [canvas.width, canvas.height] = [
        Math.round(width * pixelRatio),
        Math.round(height * pixelRatio),
      ];
      [canvas.style.width, canvas.style.height] = [`${width}px`, `${height}px`];
      this.renderHeaders();
    }
    const ctx = canvas.getContext("2d") as CanvasRenderingContext2D;
    ctx.setTransform(pixelRatio, 0, 0, pixelRatio, 0, 0);
    ctx.clearRect(0, 0, width, height);
    const [first, last] = this.visibleRows();
    draw(ctx, scene, first, last);
    this.renderDescriptions(scene, first, last, width);
    this.actions.moved();
  }

  /** Renders the lane headers. */
  private renderHeaders(): void {
    const { run, lanes, failure } = this.content as DiagramContent;
    const lane = this.lane();
    const involved = failure?.assertion?.violation?.nodes ?? [];
    // Stagger the names over two lines if they are wider than their lanes.
    const isStaggered = 6 + 9 * nodeName(Math.max(...lanes.node)).length > lane;
    const width = isStaggered ? 2 * lane : lane;
    this.names.classList.toggle("staggered", isStaggered);
    const roles = isStaggered ? undefined : run.metadata.roles;
    const rolesFit =
      roles !== undefined &&
      lanes.node.every((node) => node === NONE || 6.5 * roles[node].length < lane);
    this.names.classList.toggle("roles", rolesFit);
    const pick = (node: number, click: MouseEvent) => {
      const { left: x, bottom: y } = (click.currentTarget as HTMLElement).getBoundingClientRect();
      this.actions.pickNode(node, { x, y, isKeyboard: click.detail === 0 });
    };
    const head = (node: number, index: number) => {
      const label =
        node === NONE
          ? el(
              "button",
              {
                type: "button",
                title: `${lanes.others} other nodes share this lane. Click to show more lanes.`,
                on: { click: this.actions.showAllLanes },
              },
              `+${lanes.others}`,
            )
          : el(
              "button",
              { type: "button", on: { click: (click) => pick(node, click as MouseEvent) } },
              nodeName(node),
            );
      if (rolesFit && node !== NONE) label.append(el("small", {}, roles?.[node] ?? ""));
      label.style.left = `${TIME_COLUMN_WIDTH + (index + 0.5) * lane}px`;
      label.style.width = `${Math.min(width - 2, rolesFit ? width : 48)}px`;
      if (involved.includes(node)) label.className = "involved";
      return label;
    };
    const unit = el("span", { class: "unit" }, "ms");
    this.names.replaceChildren(...lanes.node.map(head), unit);
  }

  /** Renders the timestamps and descriptions beside the lanes. */
  private renderDescriptions(scene: Scene, first: number, last: number, width: number): void {
    const { run, rows, highlights, selected, line, offset } = scene;
    const content = this.content as DiagramContent;
    const { failure } = content;
    const room = this.scroll.clientWidth - width;
    const wrapped = wrappedRows(content);
    const all: HTMLElement[] = line < DESCRIPTION_HEIGHT_MIN ? this.times(scene, first, last) : [];
    let before = NaN;
    const states = new Map<number, string>();
    for (
      let row = first;
      line >= DESCRIPTION_HEIGHT_MIN && row <= last && row < rows.event.length;
      row++
    ) {
      const event = rows.event[row];
      const top = rows.top[row] * line - offset;
      const position = { "aria-posinset": row + 1, "aria-setsize": rows.event.length };
      all.push(...idleLabel(rows.idle[row], top, width, line));
      if (event === NONE) {
        const label = `${formatCount(rows.collapsed[row])} more event${rows.collapsed[row] === 1 ? "" : "s"}`;
        const more = el(
          "div",
          {
            class: "collapsed",
            role: "option",
            title: "Expand these events",
            on: { click: () => this.actions.expand(row) },
            ...position,
          },
          label,
        );
        all.push(positioned(more, top, width, line));
        continue;
      }
      const events = eventsOf(rows, row);
      const dim = !isRowHighlighted(highlights, rows, row);
      const isSelected = events.includes(selected);
      const time = el(
        "span",
        { class: run.at[event] === before ? "time repeated" : "time" },
        formatMs(run.at[event]),
      );
      before = run.at[event];
      // A node's summary appears in its first row on screen, and whenever it has changed since.
      const state = room >= SUMMARY_WIDTH_MIN ? stateAfter(run, event) : "";
      const description = wrapped.has(row)
        ? renderWrapped(content, row)
        : renderDescription(content, row, state === states.get(run.node[event]) ? "" : state);
      states.set(run.node[event], state);
      description.style.left = `${width}px`;
      const classes = ["line", run.kindOf(event), dim && "dim", isSelected && "selected"]
        .filter(Boolean)
        .join(" ");
      const option = el(
        "div",
        {
          class: classes,
          role: "option",
          id: `${this.name}event-${run.id[event]}`,
          "aria-selected": isSelected,
          title: describeAsText(run, event),
          on: { click: (click) => this.click(event, click as MouseEvent) },
          ...position,
        },
        time,
        description,
      );
      all.push(positioned(option, top, 0, line));
    }
    if (last >= rows.event.length - 1 && line >= DESCRIPTION_HEIGHT_MIN) {
      const { stop_reason } = run.result;
      const missing = run.metadata.unrecorded_events;
      const end =
        missing > 0
          ? `${formatCount(missing)} more events were not recorded`
          : (STOP_REASONS[stop_reason] ?? stop_reason);
      const text = `${formatMs(run.endTime)} ms: ${end}`;
      // Without a deadline, the end of the run is what violates a liveness property.
      const isViolatedHere = failure?.assertion?.kind === "eventually" && !failure.deadline;
      const violationMark = isViolatedHere ? [" ", el("mark", {}, "✘ violated")] : [];
      if (content.lacksDivergence)
        violationMark.unshift(" ", el("mark", { class: "divergence" }, "no matching event"));
      all.push(
        positioned(
          el("div", { class: "idle" }, text, ...violationMark),
          rows.top[rows.event.length] * line - offset,
          width,
          line,
        ),
      );
    }
    if (failure?.deadline && rows.deadline && line >= DESCRIPTION_HEIGHT_MIN) {
      const { at, label } = failure.deadline;
      const top = rows.deadline.top * line - offset;
      const description = el("span", { class: "description" }, el("span", {}, label));
      description.style.left = `${width}px`;
      const marker = el(
        "div",
        { class: "deadline", title: label },
        el("span", { class: "time" }, formatMs(at)),
        description,
      );
      if (top > -line && top < scene.height + 2 * line)
        all.push(
          ...idleLabel(rows.deadline.idle, top, width, line),
          positioned(marker, top, 0, line),
        );
    }
    this.lines.replaceChildren(...all);
    if (selected === NONE) this.scroll.removeAttribute("aria-activedescendant");
    else
      this.scroll.setAttribute(
        "aria-activedescendant",
        `${this.name}event-${run.id[rows.event[rows.rowOf[selected]] ?? selected]}`,
      );
  }

  /** Returns sparse timestamps for zoom levels that are too small for descriptions. */
  private times({ run, rows, line, offset }: Scene, first: number, last: number): HTMLElement[] {
    const all: HTMLElement[] = [];
    for (let row = first, next = -Infinity; row <= last && row < rows.event.length; row++) {
      const top = rows.top[row] * line - offset;
      if (top < next) continue;
      next = top + TIME_COLUMN_WIDTH;
      all.push(
        positioned(
          el(
            "div",
            { class: "line" },
            el("span", { class: "time" }, formatMs(run.at[rows.first[row]])),
          ),
          top - 8,
          0,
          16,
        ),
      );
    }
    return all;
  }

  /** Returns the event at a canvas position: a marker, or else the end of an arrow, or else the nearest event. */
  private nearestEvent(x: number, y: number): number {
    if (!this.content) return NONE;
    const scene = this.scene();
    const { rows, line, offset } = scene;
    const middle = rowAt(rows, (y + offset) / line);
    let [found, minDistance] = [NONE, Infinity];
    const reach = Math.ceil(12 / line);
    for (
      let row = Math.max(0, middle - reach);
      row <= Math.min(rows.event.length - 1, middle + reach);
      row++
    ) {
      const event = rows.event[row];
      if (event === NONE) continue;
      const point = positionOf(scene, event);
      const distance = Math.abs(point.y - y) * 3 + Math.abs(point.x - x);
      if (distance < minDistance) [found, minDistance] = [event, distance];
    }
    if (minDistance < 2 * HIT_RADIUS) return found;
    const [first, last] = this.visibleRows();
    minDistance = HIT_RADIUS;
    for (const end of scene.arrows.overlapping(
      rows.first[first],
      rows.first[last + 1] ?? scene.run.count - 1,
      ARROWS_MAX,
    )) {
      const [a, b] = [positionOf(scene, scene.run.cause[end]), positionOf(scene, end)];
      const along = Math.max(
        0,
        Math.min(
          1,
          ((x - a.x) * (b.x - a.x) + (y - a.y) * (b.y - a.y)) /
            ((b.x - a.x) ** 2 + (b.y - a.y) ** 2),
        ),
      );
      const distance = Math.hypot(a.x + along * (b.x - a.x) - x, a.y + along * (b.y - a.y) - y);
      if (distance < minDistance && rows.visible[end] !== 0) [found, minDistance] = [end, distance];
    }
    return found;
  }
}

/** Returns the label of a truncated idle period above the row at `top`, unless its duration is 0. */
function idleLabel(duration: number, top: number, left: number, line: number): HTMLElement[] {
  if (duration === 0) return [];
  return [
    positioned(
      el("div", { class: "idle", "aria-hidden": true }, `${formatDuration(duration)} later`),
      top - 2 * line,
      left,
      line,
    ),
  ];
}

function positioned(element: HTMLElement, top: number, left: number, height: number): HTMLElement {
  element.style.top = `${top}px`;
  element.style.left = `${left}px`;
  element.style.height = element.style.lineHeight = `${height}px`;
  return element;
}

/** Reads the colors of the current light or dark theme from the style sheet. */
function readPalette(): Palette {
  const style = getComputedStyle(document.documentElement);
  const of = (name: string) => style.getPropertyValue(`--${name}`).trim();
  return {
    paper: of("paper"),
    text: of("text"),
    muted: of("muted"),
    faint: of("faint"),
    grid: of("grid"),
    accent: of("accent"),
    bad: of("bad"),
    good: of("good"),
    unsure: of("unsure"),
    shade: of("shade"),
    wash: of("wash"),
    groups: ["a", "b", "c", "d"].map((side) => of(`side-${side}`)),
  };
}
