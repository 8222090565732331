// The space-time diagram: rows with a timestamp, the lanes and a description. Only rows in the viewport are rendered.

import { Arrows } from "./arrows.ts";
import type { Finding } from "./data.ts";
import { el, within } from "./dom.ts";
import { type Inks, type Scene, at, draw, isRowLit } from "./draw.ts";
import type { Lanes } from "./lanes.ts";
import type { Lit } from "./light.ts";
import { type Rows, eventsOf, rowAt } from "./rows.ts";
import { NONE, type Run } from "./run.ts";
import { groupWords, length, many, ms, name, sentence, words } from "./words.ts";

/** Maximum element height that browsers support, in pixels. */
const HEIGHT_MAX = 16_000_000;
/** Minimum row height for showing descriptions. */
const WORDS_MIN = 15;
/** Padding above the first row. */
const ABOVE = 8;
/** Description width, in pixels, below which annotations are abbreviated. */
const NARROW = 300;
/** Width of the timestamp column, followed by the minimum and maximum lane width. */
const TIMES = 84;
const [LANE_MIN, LANE_MAX] = [20, 76];

/** Labels for the reasons that a run can end. */
const ENDS: Record<string, string> = {
  quiescent: "the system is idle", time: "time limit reached", events: "event limit reached", memory: "memory limit reached",
  panic: "the protocol panicked",
};

/** The contents of a diagram. */
export interface Shown {
  run: Run;
  rows: Rows;
  lanes: Lanes;
  lit: Lit | null;
  selected: number;
  line: number;
  /** The assertion whose violation is explained. */
  told: Finding | undefined;
  /** The event at which this run diverges from the other run. */
  parting: number;
}

/** Callbacks for user actions in the diagram. */
export interface Acts {
  select(event: number): void;
  unfold(row: number): void;
  hide(node: number): void;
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
  private readonly arrows = new Map<Run, Arrows>();
  private shown: Shown | null = null;
  /** Padding below the last row, in pixels. */
  private below = 40;
  inks = inks();
  private waits = false;

  /** `name` prefixes the row IDs, which keeps them unique across diagrams. */
  constructor(place: HTMLElement, private readonly name: string, private readonly acts: Acts) {
    [this.scroll, this.spacer, this.lines, this.names] = [".scroll", ".spacer", ".lines", ".names"].map((part) => within(place, part));
    this.canvas = within<HTMLCanvasElement>(place, "canvas");
    this.scroll.addEventListener("scroll", () => {
      this.soon();
      if (place.matches(":hover")) this.acts.scrolled();
    }, { passive: true });
    new ResizeObserver(() => this.soon()).observe(this.scroll);
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.recolour());
    this.canvas.addEventListener("click", (click) => {
      const event = this.near(click.offsetX, click.offsetY);
      if (event !== NONE) this.acts.select(event);
    });
    this.canvas.addEventListener("mousemove", (move) => {
      const event = this.near(move.offsetX, move.offsetY);
      this.canvas.title = event === NONE || !this.shown ? "" : sentence(this.shown.run, event);
    });
  }

  /** Reloads the colors from the style sheet. */
  recolour(): void {
    this.inks = inks();
    this.soon();
  }

  /** Replaces the contents, keeping the event `anchor` at its screen position. */
  show(shown: Shown, anchor = NONE): void {
    const before = anchor === NONE || this.shown?.run !== shown.run ? null : this.top(anchor) - this.offset();
    this.shown = shown;
    this.room();
    if (before !== null) this.jump(this.top(anchor) - before);
    this.heads();
    this.render();
  }

  /** Scrolls an event into the viewport, with a margin. */
  reveal(event: number, middle = false): void {
    if (!this.shown || event === NONE) return;
    const [y, window] = [this.top(event), this.scroll.clientHeight];
    const [offset, room] = [this.offset(), Math.min(window / 4, 3 * this.shown.line)];
    if (middle) this.jump(y - window / 2);
    else if (y < offset + room) this.jump(y - room);
    else if (y > offset + window - room - this.shown.line) this.jump(y - window + room + this.shown.line);
    this.render();
  }

  /** Scrolls to the first highlighted event if all of them fit in the viewport, and to `middle` otherwise. */
  open(middle: number): void {
    const { lit } = this.shown as Shown;
    const [first, last] = lit ? [lit.findIndex(Boolean), lit.findLastIndex(Boolean)] : [NONE, NONE];
    if (first === NONE) return;
    const room = 1.5 * (this.shown as Shown).line;
    if (this.top(last) - this.top(first) + 3 * room < this.scroll.clientHeight) {
      this.jump(this.top(first) - room);
      this.render();
    } else if (middle !== NONE) {
      // Show more events before the target than after it, and avoid clipping the top row.
      const { rows, line } = this.shown as Shown;
      this.jump(rows.top[rowAt(rows, (this.top(middle) - 0.7 * this.scroll.clientHeight) / line)] * line);
      const offset = this.offset();
      const cut = rowAt(rows, (offset + 1) / line);
      if (rows.top[cut] * line < offset - 1) {
        // At the end of the diagram, add bottom padding so that the next row can scroll to the top.
        const next = rows.top[cut + 1] * line;
        this.below += next - offset;
        this.room();
        this.jump(next);
      }
      this.render();
    }
  }

  /** Returns the virtual time at the center of the viewport. */
  time(): number {
    const { run, rows, line } = this.shown as Shown;
    const row = rowAt(rows, (this.offset() + this.scroll.clientHeight / 2) / line);
    return run.at[rows.first[row]] ?? 0;
  }

  /** Centers the viewport on a virtual time. */
  follow(time: number): void {
    if (!this.shown) return;
    const { run, rows, line } = this.shown;
    let [low, high] = [0, rows.first.length - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (run.at[rows.first[middle]] < time) low = middle + 1;
      else high = middle;
    }
    this.jump((rows.top[low] ?? 0) * line - this.scroll.clientHeight / 2);
  }

  /** Returns the first and last row in the viewport. */
  window(): [number, number] {
    const { rows, line } = this.shown as Shown;
    const offset = this.offset() / line;
    return [rowAt(rows, offset), rowAt(rows, offset + this.scroll.clientHeight / line)];
  }

  /** Scrolls to a vertical offset, in diagram pixels. */
  jump(top: number): void {
    this.scroll.scrollTop = (top + ABOVE) / this.scale();
  }

  /** Returns the total height of the diagram, in pixels. */
  height(): number {
    const { rows, line } = this.shown as Shown;
    return rows.top[rows.event.length] * line + ABOVE + this.below;
  }

  private room(): void {
    this.spacer.style.height = `${Math.min(this.height(), HEIGHT_MAX)}px`;
  }

  /** Returns the vertical offset of the viewport, in diagram pixels. */
  offset(): number {
    return this.scroll.scrollTop * this.scale() - ABOVE;
  }

  /** Returns the number of diagram pixels per scrolled pixel. */
  private scale(): number {
    const height = this.height();
    const window = this.scroll.clientHeight;
    return height > HEIGHT_MAX ? (height - window) / (HEIGHT_MAX - window) : 1;
  }

  private top(event: number): number {
    const { rows, line } = this.shown as Shown;
    const row = Math.min(rows.line[event], rows.event.length - 1);
    return row < 0 ? 0 : rows.top[row] * line;
  }

  private soon(): void {
    if (this.waits) return;
    this.waits = true;
    requestAnimationFrame(() => {
      this.waits = false;
      this.render();
    });
  }

  /** Returns the lane width, in pixels. */
  private lane(): number {
    const { lanes, line } = this.shown as Shown;
    const room = this.scroll.clientWidth - TIMES - (line < WORDS_MIN ? 24 : Math.max(220, this.scroll.clientWidth * 0.45));
    const most = line < WORDS_MIN ? 3 * LANE_MAX : LANE_MAX;
    return Math.max(LANE_MIN, Math.min(most, Math.floor(room / lanes.node.length)));
  }

  private scene(): Scene {
    const { run } = this.shown as Shown;
    const arrows = this.arrows.get(run) ?? new Arrows(run);
    this.arrows.set(run, arrows);
    const [offset, height] = [this.offset(), this.scroll.clientHeight];
    return { ...(this.shown as Shown), arrows, offset, height, left: TIMES, lane: this.lane(), inks: this.inks, sentence: this.shown?.told?.expect ?? "" };
  }

  private render(): void {
    if (!this.shown) return;
    const scene = this.scene();
    const { lanes, height } = scene;
    const width = TIMES + lanes.node.length * scene.lane;
    const sharp = window.devicePixelRatio || 1;
    const { canvas } = this;
    if (canvas.width !== Math.round(width * sharp) || canvas.height !== Math.round(height * sharp)) {
      [canvas.width, canvas.height] = [Math.round(width * sharp), Math.round(height * sharp)];
      [canvas.style.width, canvas.style.height] = [`${width}px`, `${height}px`];
      this.heads();
    }
    const ink = canvas.getContext("2d") as CanvasRenderingContext2D;
    ink.setTransform(sharp, 0, 0, sharp, 0, 0);
    ink.clearRect(0, 0, width, height);
    const [first, last] = this.window();
    draw(ink, scene, first, last);
    this.words(scene, first, last, width);
    this.acts.moved();
  }

  /** Renders the lane headers. */
  private heads(): void {
    const { run, lanes, told } = this.shown as Shown;
    const lane = this.lane();
    const wronged = told?.violation?.nodes ?? [];
    // Stagger the names over two lines if they are wider than their lanes.
    const tight = 9 * name(Math.max(...lanes.node)).length > lane;
    const width = tight ? 2 * lane : lane;
    this.names.classList.toggle("tight", tight);
    const roles = tight ? undefined : run.about.roles;
    const isRoom = roles !== undefined && lanes.node.every((node) => node === NONE || 6.5 * roles[node].length < lane);
    this.names.classList.toggle("roles", isRoom);
    const head = (node: number, place: number) => {
      const label = node === NONE ? el("span", { title: `${lanes.others} other nodes share this lane` }, `+${lanes.others}`)
        : el("button", { type: "button", title: `Hide the lane of node ${node}`, on: { click: () => this.acts.hide(node) } }, name(node));
      if (isRoom && node !== NONE) label.append(el("small", {}, roles?.[node] ?? ""));
      label.style.left = `${TIMES + (place + 0.5) * lane - width / 2}px`;
      label.style.width = `${width}px`;
      if (wronged.includes(node)) label.className = "wronged";
      return label;
    };
    this.names.replaceChildren(...lanes.node.map(head));
  }

  /** Renders the timestamps and descriptions beside the lanes. */
  private words(scene: Scene, first: number, last: number, width: number): void {
    const { run, rows, lit, selected, line, offset } = scene;
    const { told, parting } = this.shown as Shown;
    const isNarrow = this.scroll.clientWidth - width < NARROW;
    const all: HTMLElement[] = line < WORDS_MIN ? this.times(scene, first, last) : [];
    let before = NaN;
    for (let row = first; line >= WORDS_MIN && row <= last && row < rows.event.length; row++) {
      const event = rows.event[row];
      const top = rows.top[row] * line - offset;
      const place = { "aria-posinset": row + 1, "aria-setsize": rows.event.length };
      if (rows.cut[row] !== 0) {
        const idle = run.at[rows.first[row]] - run.at[rows.first[row - 1]];
        all.push(placed(el("div", { class: "idle", "aria-hidden": true }, `${length(idle)} later`), top - 2 * line, width, line));
      }
      if (event === NONE) {
        const folded = `${many(rows.folded[row])} more events`;
        const more = el("div", { class: "folded", role: "option", title: "Expand these events", on: { click: () => this.acts.unfold(row) }, ...place }, folded);
        all.push(placed(more, top, width, line));
        continue;
      }
      const events = eventsOf(rows, row);
      const { who, does, what, more } = events.length > 1 ? groupWords(run, events) : words(run, event);
      const dim = !isRowLit(lit, rows, row);
      const chosen = events.includes(selected);
      const time = el("span", { class: run.at[event] === before ? "time again" : "time" }, ms(run.at[event]));
      before = run.at[event];
      const text = el("span", {}, el("b", {}, who), does);
      if (what) text.append(" ", el("code", {}, what));
      if (more) text.append(" ", el("small", {}, more));
      const beside = el("span", { class: "words" }, text);
      if (events.some((one) => run.id[one] === told?.violation?.since_event)) beside.append(el("mark", {}, turn(told as Finding, isNarrow)));
      if (events.includes(parting)) beside.append(el("mark", { class: "parting" }, isNarrow ? "diverges" : "the runs diverge here"));
      beside.style.left = `${width}px`;
      const classes = ["line", run.kindOf(event), dim && "dim", chosen && "selected"].filter(Boolean).join(" ");
      const option = el("div", {
        class: classes, role: "option", id: `${this.name}event-${run.id[event]}`, "aria-selected": chosen,
        title: sentence(run, event), on: { click: () => this.acts.select(event) }, ...place,
      }, time, beside);
      all.push(placed(option, top, 0, line));
    }
    if (last >= rows.event.length - 1 && line >= WORDS_MIN) {
      const { ended, metrics } = run.result;
      const missing = run.about.left_out;
      const end = missing > 0 ? `${many(missing)} more events were not recorded` : ENDS[ended] ?? ended;
      const text = `${ms(Number(metrics.virtual_time_ns ?? run.at[run.count - 1]))} ms: ${end}`;
      const still = told?.violation && told.kind === "eventually" ? [" ", el("mark", {}, isNarrow ? "✘ violated" : `✘ ${told.name} was violated`)] : [];
      all.push(placed(el("div", { class: "idle" }, text, ...still), rows.top[rows.event.length] * line - offset, width, line));
    }
    this.lines.replaceChildren(...all);
    if (selected === NONE) this.scroll.removeAttribute("aria-activedescendant");
    else this.scroll.setAttribute("aria-activedescendant", `${this.name}event-${run.id[rows.event[rows.line[selected]] ?? selected]}`);
  }

  /** Returns sparse timestamps for zoom levels that are too small for descriptions. */
  private times({ run, rows, line, offset }: Scene, first: number, last: number): HTMLElement[] {
    const all: HTMLElement[] = [];
    for (let row = first, next = -Infinity; row <= last && row < rows.event.length; row++) {
      const top = rows.top[row] * line - offset;
      if (top < next) continue;
      next = top + TIMES;
      all.push(placed(el("div", { class: "line" }, el("span", { class: "time" }, ms(run.at[rows.first[row]]))), top - 8, 0, 16));
    }
    return all;
  }

  /** Returns the event nearest to a canvas position. */
  private near(x: number, y: number): number {
    if (!this.shown) return NONE;
    const scene = this.scene();
    const { rows, line, offset } = scene;
    const middle = rowAt(rows, (y + offset) / line);
    let [found, least] = [NONE, Infinity];
    const reach = Math.ceil(12 / line);
    for (let row = Math.max(0, middle - reach); row <= Math.min(rows.event.length - 1, middle + reach); row++) {
      const event = rows.event[row];
      if (event === NONE) continue;
      const place = at(scene, event);
      const far = Math.abs(place.y - y) * 3 + Math.abs(place.x - x);
      if (far < least) [found, least] = [event, far];
    }
    return found;
  }
}

/** Returns the annotation for the event at which a violation begins. */
function turn(finding: Finding, isShort: boolean): string {
  if (isShort) return finding.kind === "eventually" ? "pending" : "✘ violated";
  return finding.kind === "eventually" ? `${finding.name} is pending from here` : `✘ ${finding.name} is violated here`;
}

function placed(element: HTMLElement, top: number, left: number, height: number): HTMLElement {
  element.style.top = `${top}px`;
  element.style.left = `${left}px`;
  element.style.height = element.style.lineHeight = `${height}px`;
  return element;
}

/** Reads the colors of the current light or dark theme from the style sheet. */
function inks(): Inks {
  const style = getComputedStyle(document.documentElement);
  const of = (name: string) => style.getPropertyValue(`--${name}`).trim();
  return {
    paper: of("paper"), text: of("text"), muted: of("muted"), faint: of("faint"), grid: of("grid"), accent: of("accent"),
    bad: of("bad"), good: of("good"), unsure: of("unsure"), shade: of("shade"), known: of("known"), wrong: of("bad-wash"),
    sides: ["a", "b", "c", "d"].map((side) => of(`side-${side}`)),
  };
}
