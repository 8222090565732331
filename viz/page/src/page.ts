// The viewer's controller. User actions update the view state, and everything on screen is derived from that state.

import { Diagram, type Shown } from "./diagram.ts";
import { el, the, within } from "./dom.ts";
import { type Lanes, lanes } from "./lanes.ts";
import { type Light, type Lit, around, since, story } from "./light.ts";
import { type Link, parse } from "./link.ts";
import * as panel from "./panel.ts";
import { rows } from "./rows.ts";
import { NONE, type Run } from "./run.ts";
import { Survey } from "./survey.ts";
import * as tools from "./tools.ts";
import { type View, ZOOM, begin, fromLink, toLink } from "./view.ts";
import { many, sentence } from "./words.ts";

/** Maximum number of collapsed events that one click expands. */
const UNFOLD = 200;
/** Minimum width for two side-by-side diagrams, in pixels. */
const BESIDE_MIN = 860;

/** The visible part of a run and its event count. */
type Sight = Shown & { seen: number; view: View };

/** A viewer for one or more runs. Two runs appear side by side if they fit; user actions apply to the active run. */
export class Page {
  /** One diagram, or two when comparing two runs. */
  private readonly diagrams: Diagram[];
  private isBeside = false;
  private readonly survey: Survey;
  /** The initial view of each run. `views` holds the current ones. */
  private readonly plain: View[];
  private readonly views: View[];
  /** Per-run flags for the events that the user has expanded. */
  private readonly open: Uint8Array[];
  private readonly sights: Sight[] = [];
  private view: View;

  constructor(private readonly runs: Run[]) {
    this.plain = runs.map(begin);
    this.views = [...this.plain];
    this.open = runs.map((run) => new Uint8Array(run.count));
    this.view = this.views[0];
    // Never collapse the divergence point.
    runs.forEach((run, place) => this.parting(run) !== NONE && (this.open[place][this.parting(run)] = 1));
    const places = [the("diagrams").children[0] as HTMLElement];
    if (runs.length === 2) {
      places.push(places[0].cloneNode(true) as HTMLElement);
      the("diagrams").append(places[1]);
      within(places[1], ".scroll").setAttribute("aria-label", "Events of the other run");
    }
    this.diagrams = places.map((place, number) => new Diagram(place, number === 0 ? "" : "other-", this.actsOf(number)));
    this.survey = new Survey(() => this.diagram, (node) => this.addLane(node));
    new ResizeObserver(() => this.arrange()).observe(the("diagrams"));
    this.arrange();
    tools.listen(() => this.run, () => this.view, (change) => this.change(change));
    the("out").addEventListener("click", () => this.zoom(-1));
    the("in").addEventListener("click", () => this.zoom(1));
    if (location.hash) this.follow(parse(location.hash));
    else this.start();
    addEventListener("hashchange", () => this.follow(parse(location.hash)));
    document.addEventListener("keydown", (key) => this.key(key));
  }

  private get run(): Run {
    return this.runs[this.view.run];
  }

  private get sight(): Sight {
    return this.see(this.view);
  }

  private get diagram(): Diagram {
    return this.diagrams[this.isBeside ? this.view.run : 0];
  }

  /** Returns a diagram's callbacks, which apply to the run in that diagram. */
  private actsOf(place: number) {
    const turn = () => {
      if (this.isBeside) this.view = this.views[place];
    };
    return {
      select: (event: number) => {
        turn();
        this.select(event);
      },
      unfold: (row: number) => {
        turn();
        this.unfold(row);
      },
      hide: (node: number) => {
        turn();
        this.change({ nodes: this.view.nodes.filter((other) => other !== node) });
      },
      moved: () => this.diagrams[place] === this.diagram && this.survey.frame(this.sight.rows),
      scrolled: () => this.isBeside && this.diagrams[1 - place].follow(this.diagrams[place].time()),
    };
  }

  /** Lays out two runs side by side if they fit. */
  private arrange(): void {
    const isBeside = this.runs.length === 2 && the("diagrams").clientWidth >= BESIDE_MIN;
    (the("diagrams").children[1] as HTMLElement | undefined)?.toggleAttribute("hidden", !isBeside);
    if (isBeside === this.isBeside) return;
    this.isBeside = isBeside;
    this.update();
    if (isBeside) this.diagrams.forEach((diagram, place) => diagram.show(this.see(this.views[place])));
    this.openAll();
  }

  /** Scrolls to the divergence point of two runs, or to the failure of a single run. */
  private openAll(): void {
    if (!this.isBeside || this.view.selected !== NONE) this.diagram.open(this.here);
    else this.align();
  }

  /** Centers each diagram on the divergence point. A run without a diverging event is centered on the same virtual time. */
  private align(): void {
    const partings = this.runs.map((run) => this.parting(run));
    const known = partings.findIndex((event) => event !== NONE);
    this.diagrams.forEach((diagram, place) => {
      if (partings[place] !== NONE) diagram.reveal(partings[place], true);
      else if (known !== -1) diagram.follow(this.runs[known].at[partings[known]]);
    });
  }

  /** Returns the first event that is absent from the other run. */
  private parting(run: Run): number {
    return run.about.parts === null ? NONE : run.place(run.about.parts);
  }

  /** The selected event, or else the event at which the violation begins. */
  private get here(): number {
    const { run, view } = this;
    return view.selected !== NONE ? view.selected : since(run, run.result.properties[view.finding]);
  }

  /** Restores the view from a link, and warns if the link does not match the run. */
  private follow(link: Partial<Link>): void {
    const place = link.run !== undefined && link.run < this.runs.length ? link.run : this.view.run;
    const run = this.runs[place];
    this.view = fromLink(run, link, this.plain[place]);
    const isLost = link.event !== undefined && this.view.selected === NONE;
    const isOther = link.of !== undefined && link.of !== run.result.fingerprint;
    const note = isLost ? `The link refers to event ${link.event}, which does not exist in this run.`
      : isOther ? "The link was created for a different run of this scenario. Its event IDs may refer to different events in this run." : "";
    the("note").textContent = note;
    the("note").hidden = note === "";
    this.start();
  }

  private start(): void {
    this.update();
    this.openAll();
  }

  /** Updates the view, keeping the event `anchor` at its screen position. */
  private change(change: Partial<View>, anchor = this.view.selected): void {
    this.view = { ...this.view, ...change };
    if (this.view.nodes.length === 0) this.view.nodes = this.plain[this.view.run].nodes;
    this.update(anchor);
    try {
      history.replaceState(null, "", toLink(this.run, this.view, this.plain[this.view.run]));
    } catch { /* Some browsers forbid this in local files and frames. The URL then remains unchanged. */ }
  }

  private update(anchor = NONE): void {
    const { run, view } = this;
    this.views[view.run] = view;
    const { lit, seen } = this.see(view);
    panel.story(run, view.finding, this.acts);
    panel.card(run, view.selected, view.light, this.acts);
    tools.show(run, view, seen, lit !== null);
    this.choice();
    this.survey.show(run, view.axis);
    this.diagram.show(this.see(view), anchor);
  }

  /** Returns the visible part of a run, cached by view identity. Every change creates a new view object. */
  private see(view: View): Sight {
    const known = this.sights[view.run];
    return known?.view === view ? known : (this.sights[view.run] = this.look(view));
  }

  private look(view: View): Sight {
    const run = this.runs[view.run];
    const told = run.result.properties[view.finding];
    const whole = told ? story(run, told) : null;
    const lit = view.selected !== NONE ? around(run, view.selected, view.light) : whole;
    const those = lanes(run, view.nodes);
    const { shown, seen } = this.shown(run, view, lit, those);
    const open = this.open[view.run];
    // The violation's events remain expanded regardless of the current highlight.
    const only = view.only && lit ? lit.slice() : null;
    for (let event = 0; only && event < run.count; event++) if (open[event] !== 0 || whole !== null && whole[event] !== 0) only[event] = 1;
    return {
      view, run, rows: rows(run, shown, only, view.axis), lanes: those, lit, selected: view.selected, line: ZOOM[view.zoom], told,
      parting: this.parting(run), seen,
    };
  }

  /** Returns the events that pass the filters. Highlighted events and the divergence point bypass all filters except the search. */
  private shown(run: Run, view: View, lit: Lit | null, lanes: Lanes): { shown: Uint8Array; seen: number } {
    const shown = new Uint8Array(run.count);
    let seen = 0;
    const parting = this.parting(run);
    const kinds = run.about.kinds.map((kind) => !view.hidden.includes(kind));
    const hasLane = (node: number) => node === NONE || lanes.of[node] < view.nodes.length;
    const terms = view.text.toLowerCase().split(/\s+/).filter(Boolean);
    for (let event = 0; event < run.count; event++) {
      const wanted = kinds[run.kind[event]] && hasLane(run.node[event]) || lit !== null && lit[event] !== 0 || event === parting;
      if (!wanted) continue;
      if (terms.length > 0) {
        const words = sentence(run, event).toLowerCase();
        if (!terms.every((term) => words.includes(term))) continue;
      }
      shown[event] = 1;
      seen += 1;
    }
    return { shown, seen };
  }

  private readonly acts: panel.Acts = {
    select: (event) => this.select(event),
    light: (light) => this.change({ light }),
    tell: (finding) => {
      this.change({ finding, selected: NONE });
      this.diagram.open(this.here);
    },
    close: () => this.change({ selected: NONE }, this.view.selected),
  };

  private select(event: number): void {
    // A second click highlights the causal past.
    const again = event === this.view.selected;
    this.go(event, again ? (this.view.light === "direct" ? "past" : "direct") : this.view.light);
  }

  private go(event: number | undefined, light = this.view.light): void {
    if (event === undefined || event === NONE) return;
    this.change({ selected: event, light }, event);
    this.diagram.reveal(event);
  }

  /** Selects the event in the previous or next row. */
  private step(by: number): void {
    const { event, line } = this.sight.rows;
    let row = this.here === NONE ? (by > 0 ? -1 : event.length) : line[this.here];
    do row += by;
    while (row >= 0 && row < event.length && event[row] === NONE);
    this.go(event[row]);
  }

  private unfold(row: number): void {
    const { first } = this.sight.rows;
    const end = row + 1 < first.length ? first[row + 1] : this.run.count;
    this.open[this.view.run].fill(1, first[row], Math.min(end, first[row] + UNFOLD));
    this.change({}, first[row]);
  }

  private addLane(node: number): void {
    const { nodes } = this.view;
    if (!nodes.includes(node)) this.change({ nodes: [...nodes, node].sort((a, b) => a - b) });
  }

  private zoom(by: number): void {
    const zoom = Math.max(0, Math.min(ZOOM.length - 1, this.view.zoom + by));
    const [first, last] = this.diagram.window();
    this.change({ zoom }, this.view.selected !== NONE ? this.view.selected : this.sight.rows.first[(first + last) >> 1]);
  }

  /** Renders the run selector and the link to the divergence point. */
  private choice(): void {
    const nav = the("runs");
    nav.hidden = this.runs.length < 2;
    nav.className = this.isBeside ? "beside" : "";
    if (nav.hidden) return;
    const tab = (run: Run, place: number) => {
      const { scenario, variant, seed, verdict } = run.result;
      return el("button", { type: "button", "aria-pressed": run === this.run, on: { click: () => this.turn(place) } },
        el("b", {}, variant === null ? scenario : `${scenario} / ${variant}`), ` seed ${seed}, ${panel.VERDICTS[verdict]?.toLowerCase() ?? verdict}, ${many(run.count)} events`);
    };
    const { parts } = this.run.about;
    const same = this.runs.every((run) => run.about.parts === null);
    const here = this.runs.findIndex((other) => other.about.parts !== null);
    const told = this.isBeside && here !== -1 ? el("button", { type: "button", class: "copy", on: { click: () => this.part() } }, "Go to first difference")
      : parts === null ? el("span", { class: "facts" }, same ? "No node observes a difference." : "The diverging node has no further events in this run.")
      : el("button", { type: "button", class: "copy", on: { click: () => this.part() } }, `First difference: event ${parts}`);
    nav.replaceChildren(el("span", { class: "choice" }, ...this.runs.map(tab)), told);
  }

  /** Selects the event at which the two runs diverge. */
  private part(): void {
    this.go(this.parting(this.run));
    if (this.isBeside) this.align();
  }

  /** Switches to another run. If the divergence point is selected, selects the other run's divergence point. */
  private turn(place: number): void {
    const isThere = this.view.selected !== NONE && this.view.selected === this.parting(this.run);
    this.view = this.views[place];
    this.change(isThere ? { selected: this.parting(this.run) } : {});
    if (!this.isBeside) this.diagram.open(this.here);
  }

  private key(key: KeyboardEvent): void {
    const keys = the<HTMLDialogElement>("keys");
    if (key.ctrlKey || key.metaKey || key.altKey || keys.open) return;
    if (key.target instanceof HTMLInputElement && key.target.type !== "checkbox") {
      if (key.key === "Escape" || key.key === "Enter") key.target.blur();
      return;
    }
    const { run, view } = this;
    const light = (light: Light) => this.change({ light: view.light === light ? "direct" : light });
    const acts: Record<string, () => void> = {
      ArrowDown: () => this.step(1),
      ArrowUp: () => this.step(-1),
      ArrowLeft: () => view.selected !== NONE && this.go(run.cause[view.selected]),
      ArrowRight: () => view.selected !== NONE && this.go(run.effects(view.selected)[0]),
      w: () => light("why"),
      p: () => light("past"),
      f: () => light("future"),
      o: () => this.change({ only: !view.only }),
      t: () => this.change({ axis: view.axis === "time" ? "order" : "time" }),
      v: () => this.acts.tell(this.plain[view.run].finding),
      d: () => this.turn((view.run + 1) % this.runs.length),
      "+": () => this.zoom(1),
      "-": () => this.zoom(-1),
      "/": () => the("text").focus(),
      "?": () => keys.showModal(),
      Escape: () => this.acts.close(),
    };
    const act = Object.hasOwn(acts, key.key) ? acts[key.key] : undefined;
    if (!act) return;
    key.preventDefault();
    act();
  }
}
