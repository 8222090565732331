// The viewer's controller. User actions update the view state, and everything on screen is derived from that state.

import { type AnimationHost, RunAnimation } from "./animation.ts";
import { Diagram, type DiagramContent } from "./diagram.ts";
import { el, byId, querySelector } from "./dom.ts";
import { type Failure, failureOf } from "./failure.ts";
import { type Lanes, lanes, withMoreNodes } from "./lanes.ts";
import {
  type HighlightMode,
  type Highlights,
  highlightRelated,
  highlightFailure,
} from "./highlight.ts";
import { type Link, parseLink } from "./link.ts";
import * as panel from "./panel.ts";
import { rows } from "./rows.ts";
import { NONE, type Run, partitionPoint } from "./run.ts";
import { drawCharts } from "./metric_charts.ts";
import { type Tab, listenToTabs, showPane, showTab } from "./stage.ts";
import type { Picked } from "./timeline.ts";
import { renderWaterfall } from "./waterfall.ts";
import { OverviewWidget } from "./overview_widget.ts";
import * as toolbar from "./toolbar.ts";
import { type View, PHONE_WIDTH_MAX, ZOOM, initialView, fromLink, toLink } from "./view.ts";
import { formatCount, describeAsText, describeExtent } from "./describe.ts";

/** Maximum number of collapsed events that one click expands. */
const EXPAND_MAX = 200;
/** Minimum width for two side-by-side diagrams, in pixels. */
const SIDE_BY_SIDE_WIDTH_MIN = 860;

/** The visible part of a run and its event count. */
type VisibleRun = DiagramContent & { visibleCount: number; view: View };

/** The owner of a page whose runs come from a backend. It also owns the URL. */
export interface PageHost
  extends Pick<AnimationHost, "load" | "pick">, Pick<panel.Actions, "inspect"> {
  /** Called when the tab changes. */
  opened(tab: Tab): void;
}

/** A viewer for one or more runs. Two runs appear side by side if they fit; user actions apply to the active run. */
export class Page {
  /** One diagram, or two when comparing two runs. */
  private readonly diagrams: Diagram[];
  private isSideBySide = false;
  private readonly overview: OverviewWidget;
  /** The initial view of each run. `views` holds the current ones. */
  private readonly initialViews: View[];
  private readonly views: View[];
  /** Per-run flags for the events that the user has expanded. */
  private readonly expanded: Uint8Array[];
  private readonly visibleCache: VisibleRun[] = [];
  private view: View;
  /** The run that the stage shows. */
  private stagedRun: Run | null = null;
  tab: Tab = "diagram";
  /** The animation of the active run, if it is shown. */
  private animation: RunAnimation | null = null;
  private readonly runs: Run[];
  private readonly host?: PageHost;

  constructor(runs: Run[], host?: PageHost) {
    this.runs = runs;
    this.host = host;
    this.actions.inspect = host?.inspect;
    this.initialViews = runs.map(initialView);
    this.views = [...this.initialViews];
    this.expanded = runs.map((run) => new Uint8Array(run.count));
    this.view = this.views[0];
    // Never collapse the divergence point.
    runs.forEach(
      (run, index) =>
        this.divergence(run) !== NONE && (this.expanded[index][this.divergence(run)] = 1),
    );
    const elements = [byId("diagrams").children[0] as HTMLElement];
    if (runs.length === 2) {
      elements.push(elements[0].cloneNode(true) as HTMLElement);
      byId("diagrams").append(elements[1]);
      querySelector(elements[1], ".scroll").setAttribute("aria-label", "Events of the other run");
    }
    this.diagrams = elements.map(
      (element, number) =>
        new Diagram(element, number === 0 ? "" : "other-", this.actionsFor(number)),
    );
    this.overview = new OverviewWidget(
      () => this.diagram,
      (node) => this.addLane(node),
      host?.load,
    );
    new ResizeObserver(() => this.arrange()).observe(byId("diagrams"));
    this.arrange();
    toolbar.listen(
      () => this.run,
      () => this.view,
      (change) => this.change(change),
    );
    byId("out").addEventListener("click", () => this.zoom(-1));
    byId("in").addEventListener("click", () => this.zoom(1));
    listenToTabs((tab) => this.openTab(tab));
    showPane("side", innerWidth > PHONE_WIDTH_MAX);
    new ResizeObserver(() => this.redraw()).observe(byId("stage"));
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.redraw());
    document.addEventListener("keydown", (key) => this.key(key));
    if (host) return;
    if (location.hash) this.follow(parseLink(location.hash));
    else this.start();
    addEventListener("hashchange", () => this.follow(parseLink(location.hash)));
  }

  /** Shows another run. If it is an edit of the current one, the animation keeps its position, or advances to `editedAt`. */
  replace(run: Run, isEdit: boolean, editedAt = 0): void {
    const { animation } = this;
    [this.runs[0], this.expanded[0]] = [run, new Uint8Array(run.count)];
    this.view = this.initialViews[0] = initialView(run, 0);
    this.update();
    if (!isEdit) {
      this.openTab("diagram");
      this.diagram.jump(-Infinity);
    }
    const time =
      isEdit && animation && !run.metadata.window
        ? Math.max(animation.time, editedAt)
        : run.metadata.opens_at;
    if (time || (time === 0 && animation?.event !== NONE)) this.animation?.seek(time);
    this.openAll();
  }

  private get run(): Run {
    return this.runs[this.view.run];
  }

  private get visible(): VisibleRun {
    return this.visibleFor(this.view);
  }

  private get diagram(): Diagram {
    return this.diagrams[this.isSideBySide ? this.view.run : 0];
  }

  /** Returns a diagram's callbacks, which apply to the run in that diagram. */
  private actionsFor(index: number) {
    const activate = () => {
      if (this.isSideBySide) this.view = this.views[index];
    };
    return {
      select: (event: number) => {
        activate();
        this.select(event);
      },
      expand: (row: number) => {
        activate();
        this.expand(row);
      },
      pickNode: (node: number, anchor: Picked["anchor"]) => {
        activate();
        const hideLane = () =>
          this.change({ nodes: this.view.nodes.filter((other) => other !== node) });
        if (this.host?.pick)
          this.host.pick({ ...this.pickedAt(this.view.selected, anchor), node, hideLane });
        else hideLane();
      },
      showAllLanes: () => {
        activate();
        this.change({ nodes: withMoreNodes(this.run, this.view.nodes) });
      },
      pickEvent: (event: number, anchor: Picked["anchor"]) =>
        this.run.node[event] !== NONE && this.host?.pick?.(this.pickedAt(event, anchor)),
      moved: () => this.diagrams[index] === this.diagram && this.overview.frame(this.visible.rows),
      scrolled: () =>
        this.isSideBySide && this.diagrams[1 - index].follow(this.diagrams[index].time()),
    };
  }

  /** Returns the node and the message of an event. */
  private pickedAt(event: number, anchor: Picked["anchor"]): Picked {
    const { run } = this;
    return {
      run,
      anchor,
      event,
      time: run.at[event] ?? 0,
      node: run.node[event],
      send: run.sendOf(event),
    };
  }

  /** Lays out two runs side by side if they fit. */
  private arrange(): void {
    const isSideBySide =
      this.runs.length === 2 && byId("diagrams").clientWidth >= SIDE_BY_SIDE_WIDTH_MIN;
    (byId("diagrams").children[1] as HTMLElement | undefined)?.toggleAttribute(
      "hidden",
      !isSideBySide,
    );
    if (isSideBySide === this.isSideBySide) return;
    this.isSideBySide = isSideBySide;
    this.update();
    if (isSideBySide)
      this.diagrams.forEach((diagram, index) => diagram.show(this.visibleFor(this.views[index])));
    this.openAll();
  }

  /** Scrolls to the divergence point of two runs, or to the failure of a single run. */
  private openAll(): void {
    if (!this.isSideBySide || this.view.selected !== NONE) this.diagram.open(this.focusedEvent);
    else this.align();
    const { run, focusedEvent } = this;
    const time = run.metadata.opens_at;
    if (
      time === undefined ||
      this.view.selected !== NONE ||
      run.at[focusedEvent] === time ||
      run.count === 0
    )
      return;
    this.diagram.reveal(
      partitionPoint(run.count - 1, (event) => run.at[event] < time),
      true,
    );
  }

  /** Centers each diagram on the divergence point. A run without a diverging event is centered on the same virtual time. */
  private align(): void {
    const divergences = this.runs.map((run) => this.divergence(run));
    const known = divergences.findIndex((event) => event !== NONE);
    this.diagrams.forEach((diagram, index) => {
      if (divergences[index] !== NONE) diagram.reveal(divergences[index], true);
      else if (known !== -1) diagram.follow(this.runs[known].at[divergences[known]]);
    });
  }

  /** Returns the first event that is absent from the other run. */
  private divergence(run: Run): number {
    return run.metadata.diverges_at === null ? NONE : run.indexOf(run.metadata.diverges_at);
  }

  /** The selected event, or else the last labeled step of the failure. A late message can arrive long after it. */
  private get focusedEvent(): number {
    const { selected, failure } = this.visible;
    return selected !== NONE
      ? selected
      : (failure?.steps.findLast((step) => step.event !== NONE && !step.brief)?.event ?? NONE);
  }

  /** Restores the view from a link, and warns if the link does not match the run. */
  private follow(link: Partial<Link>): void {
    const index = link.run !== undefined && link.run < this.runs.length ? link.run : this.view.run;
    const run = this.runs[index];
    this.view = fromLink(run, link, this.initialViews[index]);
    const isMissing = link.event !== undefined && this.view.selected === NONE;
    const isOther = link.of !== undefined && link.of !== run.result.fingerprint;
    const note = isMissing
      ? `The link refers to event ${link.event}, which does not exist in this run.`
      : isOther
        ? "The link was created for a different run of this scenario. Its event IDs may refer to different events in this run."
        : "";
    byId("note").textContent = note;
    byId("note").hidden = note === "";
    this.start();
  }

  private start(): void {
    this.update();
    this.openAll();
  }

  /** Updates the view, keeping the event `anchor` at its screen position. */
  private change(change: Partial<View>, anchor = this.view.selected): void {
    this.view = { ...this.view, ...change };
    if (this.view.nodes.length === 0) this.view.nodes = this.initialViews[this.view.run].nodes;
    this.update(anchor);
    try {
      if (!this.host)
        history.replaceState(
          null,
          "",
          toLink(this.run, this.view, this.initialViews[this.view.run]),
        );
    } catch {
      /* Some browsers forbid this in local files and frames. The URL then remains unchanged. */
    }
  }

  private update(anchor = NONE): void {
    const { run, view } = this;
    this.views[view.run] = view;
    const { highlights, visibleCount, failure } = this.visibleFor(view);
    panel.renderSummary(run, view.assertion, this.actions);
    panel.renderEvent(run, view.selected, view.highlight, this.actions);
    toolbar.show(run, view, visibleCount, highlights !== null);
    this.renderRunSelector();
    byId("extent").textContent = describeExtent(run, this.host !== undefined);
    byId("extent").hidden = byId("extent").textContent === "";
    this.overview.show(run);
    this.overview.markDeadline(run, failure?.deadline ?? null);
    this.diagram.show(this.visibleFor(view), anchor);
    if (this.stagedRun !== run) this.openTab(this.tab);
  }

  /** Shows a tab, or the diagram if the run has nothing for that tab. */
  private openTab(wanted: Tab): void {
    const { run, view, animation } = this;
    const empty: Tab[] = [];
    if (!run.metadata.spans) empty.push("waterfall");
    if (!run.metadata.metrics && !this.host) empty.push("charts");
    const [tab, previous] = [empty.includes(wanted) ? "diagram" : wanted, this.tab];
    [this.tab, this.stagedRun] = [tab, run];
    showTab(tab, empty);
    animation?.pause();
    this.animation =
      tab !== "animation"
        ? null
        : new RunAnimation(run, {
            ...this.host,
            palette: () => this.diagram.palette,
            select: (event) => this.goTo(event),
            reveal: (event) => this.diagram.reveal(event, true),
          });
    this.animation?.goTo(view.selected);
    if (view.selected === NONE && run.metadata.opens_at)
      this.animation?.seek(run.metadata.opens_at);
    if (tab === "waterfall")
      renderWaterfall(run, view.selected, (event) => this.showInDiagram(event));
    this.redraw();
    if (tab !== previous) this.host?.opened(tab);
  }

  /** Draws the canvases of the stage, as is needed after a change of size or colors. */
  private redraw(): void {
    const { run } = this;
    this.animation?.redraw();
    if (this.tab !== "charts") return;
    drawCharts(run, this.diagram.palette, (time) => {
      const [from, until] = run.metadata.window ?? [0, Infinity];
      this.showInDiagram(partitionPoint(run.count - 1, (event) => run.at[event] < time));
      if (time < from || time > until) this.host?.load?.(time);
    });
  }

  private showInDiagram(event: number): void {
    this.openTab("diagram");
    this.goTo(event);
  }

  /** Returns the visible part of a run, cached by view identity. Every change creates a new view object. */
  private visibleFor(view: View): VisibleRun {
    const known = this.visibleCache[view.run];
    return known?.view === view ? known : (this.visibleCache[view.run] = this.computeVisible(view));
  }

  private computeVisible(view: View): VisibleRun {
    const run = this.runs[view.run];
    const failure = failureOf(run, view.assertion);
    const violationHighlights = failure && highlightFailure(run, failure);
    const highlights =
      view.selected !== NONE
        ? highlightRelated(run, view.selected, view.highlight)
        : violationHighlights;
    const visibleLanes = lanes(run, view.nodes);
    const { filterEvents: shown, visibleCount } = this.filterEvents(
      run,
      view,
      [highlights, violationHighlights],
      visibleLanes,
      failure,
    );
    const expanded = this.expanded[view.run];
    // The violation's events remain expanded regardless of the current highlight.
    const only = view.only && view.text === "" && highlights ? highlights.slice() : null;
    for (let event = 0; only && event < run.count; event++)
      if (
        expanded[event] !== 0 ||
        (violationHighlights !== null && violationHighlights[event] !== 0)
      )
        only[event] = 1;
    return {
      view,
      run,
      rows: rows(run, shown, only, view.axis, failure?.deadline?.at, failure?.reported.copies),
      lanes: visibleLanes,
      highlights,
      selected: view.selected,
      line: ZOOM[view.zoom],
      failure,
      divergence: this.divergence(run),
      lacksDivergence:
        this.divergence(run) === NONE && this.runs.some((it) => this.divergence(it) !== NONE),
      visibleCount,
    };
  }

  /**
   * Returns the events that pass the filters. Highlighted events and the divergence point bypass all filters except the search. Hidden link
   * traffic needs a primary highlight, because most causal chains contain some.
   */
  private filterEvents(
    run: Run,
    view: View,
    highlights: [selection: Highlights | null, failure: Highlights | null],
    lanes: Lanes,
    failure: Failure | null,
  ): { filterEvents: Uint8Array; visibleCount: number } {
    const shown = new Uint8Array(run.count);
    let visibleCount = 0;
    const divergence = this.divergence(run);
    const kinds = run.metadata.kinds.map((kind) => !view.hidden.includes(kind));
    const hasLane = (node: number) => node === NONE || lanes.laneOf[node] < view.nodes.length;
    const { linkTraffic } = run;
    const terms = view.text.toLowerCase().split(/\s+/).filter(Boolean);
    for (let event = 0; event < run.count; event++) {
      const highlight = Math.max(highlights[0]?.[event] ?? 0, highlights[1]?.[event] ?? 0);
      const isHiddenTraffic = !view.linkTraffic && linkTraffic[event] !== 0;
      const wanted = isHiddenTraffic
        ? highlight === 2
        : highlight !== 0 || (kinds[run.kind[event]] && hasLane(run.node[event]));
      if (!wanted && event !== divergence) continue;
      if (terms.length > 0) {
        const line = failure?.reported.lines.get(event);
        const text = [describeAsText(run, event), line?.text, line?.notes].join(" ").toLowerCase();
        if (!terms.every((term) => text.includes(term))) continue;
      }
      shown[event] = 1;
      visibleCount += 1;
    }
    return { filterEvents: shown, visibleCount };
  }

  private readonly actions: panel.Actions = {
    select: (event) => this.select(event),
    highlight: (mode) => this.change({ highlight: mode }),
    explain: (assertion) => {
      const only = Boolean(failureOf(this.run, assertion)?.reported.lines.size);
      this.change({ assertion, selected: NONE, only });
      this.diagram.open(this.focusedEvent);
    },
    showDeadline: () => {
      this.openTab("diagram");
      this.diagram.revealDeadline();
    },
    close: () => this.change({ selected: NONE }, this.view.selected),
    showWaterfall: () => this.openTab("waterfall"),
  };

  private select(event: number): void {
    // A second click highlights the causal past.
    const isSecondClick = event === this.view.selected;
    this.goTo(
      event,
      isSecondClick ? (this.view.highlight === "direct" ? "past" : "direct") : this.view.highlight,
    );
  }

  private goTo(event: number | undefined, mode = this.view.highlight): void {
    if (event === undefined || event === NONE) return;
    this.change({ selected: event, highlight: mode }, event);
    this.diagram.reveal(event);
    this.animation?.goTo(event);
  }

  /** Selects the event in the previous or next row. */
  private step(by: number): void {
    const { event, rowOf: line } = this.visible.rows;
    let row = this.focusedEvent === NONE ? (by > 0 ? -1 : event.length) : line[this.focusedEvent];
    do row += by;
    while (row >= 0 && row < event.length && event[row] === NONE);
    this.goTo(event[row]);
  }

  private expand(row: number): void {
    const { first } = this.visible.rows;
    const end = row + 1 < first.length ? first[row + 1] : this.run.count;
    this.expanded[this.view.run].fill(1, first[row], Math.min(end, first[row] + EXPAND_MAX));
    this.change({}, first[row]);
  }

  private addLane(node: number): void {
    const { nodes } = this.view;
    if (!nodes.includes(node)) this.change({ nodes: [...nodes, node].sort((a, b) => a - b) });
  }

  private zoom(by: number): void {
    const zoom = Math.max(0, Math.min(ZOOM.length - 1, this.view.zoom + by));
    const [first, last] = this.diagram.visibleRows();
    this.change(
      { zoom },
      this.view.selected !== NONE
        ? this.view.selected
        : this.visible.rows.first[(first + last) >> 1],
    );
  }

  /** Renders the run selector and the link to the divergence point. */
  private renderRunSelector(): void {
    const nav = byId("runs");
    nav.hidden = this.runs.length < 2;
    nav.className = this.isSideBySide ? "side-by-side" : "";
    if (nav.hidden) return;
    const tab = (run: Run, index: number) => {
      const { scenario, variant, seed, verdict } = run.result;
      return el(
        "button",
        {
          type: "button",
          "aria-pressed": run === this.run,
          on: { click: () => this.switchRun(index) },
        },
        el("b", {}, variant === null ? scenario : `${scenario} / ${variant}`),
        ` seed ${seed}, ${panel.VERDICTS[verdict]?.toLowerCase() ?? verdict}, ${formatCount(run.count)} events`,
      );
    };
    const { diverges_at: divergesAt } = this.run.metadata;
    const same = this.runs.every((run) => run.metadata.diverges_at === null);
    const focusedEvent = this.runs.findIndex((other) => other.metadata.diverges_at !== null);
    const assertion =
      this.isSideBySide && focusedEvent !== -1
        ? el(
            "button",
            { type: "button", class: "copy", on: { click: () => this.goToDivergence() } },
            "Go to first difference",
          )
        : divergesAt === null
          ? el(
              "span",
              { class: "facts" },
              same
                ? "No node observes a difference."
                : "The diverging node has no further events in this run.",
            )
          : el(
              "button",
              { type: "button", class: "copy", on: { click: () => this.goToDivergence() } },
              `First difference: event ${divergesAt}`,
            );
    nav.replaceChildren(el("span", { class: "choice" }, ...this.runs.map(tab)), assertion);
    if (this.isSideBySide && !same && this.runs.some((run) => run.metadata.diverges_at === null))
      nav.append(
        el("span", { class: "facts" }, "That node has no further events in the other run."),
      );
  }

  /** Selects the event at which the two runs diverge. */
  private goToDivergence(): void {
    this.goTo(this.divergence(this.run));
    if (this.isSideBySide) this.align();
  }

  /** Switches to another run. If the divergence point is selected, selects the other run's divergence point. */
  private switchRun(index: number): void {
    const isAtDivergence =
      this.view.selected !== NONE && this.view.selected === this.divergence(this.run);
    this.view = this.views[index];
    this.change(isAtDivergence ? { selected: this.divergence(this.run) } : {});
    if (!this.isSideBySide) this.diagram.open(this.focusedEvent);
  }

  private key(key: KeyboardEvent): void {
    const keys = byId<HTMLDialogElement>("keys");
    if (
      key.ctrlKey ||
      key.metaKey ||
      key.altKey ||
      document.querySelector("dialog[open]") ||
      (key.target as HTMLElement).closest("[contenteditable], [role=dialog]")
    )
      return;
    if (
      key.target instanceof HTMLSelectElement ||
      (key.target instanceof HTMLInputElement && key.target.type !== "checkbox")
    ) {
      if (key.key === "Escape" || key.key === "Enter") key.target.blur();
      return;
    }
    const { run, view } = this;
    const mode = (mode: HighlightMode) =>
      this.change({ highlight: view.highlight === mode ? "direct" : mode });
    const actions: Record<string, () => void> = {
      ArrowDown: () => this.step(1),
      ArrowUp: () => this.step(-1),
      ArrowLeft: () => view.selected !== NONE && this.goTo(run.cause[view.selected]),
      ArrowRight: () => view.selected !== NONE && this.goTo(run.effects(view.selected)[0]),
      a: () => this.openTab(this.animation ? "diagram" : "animation"),
      w: () => mode("chain"),
      p: () => mode("past"),
      f: () => mode("future"),
      o: () => this.change({ only: !view.only }),
      t: () => this.change({ axis: view.axis === "time" ? "order" : "time" }),
      v: () => this.actions.explain(this.initialViews[view.run].assertion),
      d: () => this.switchRun((view.run + 1) % this.runs.length),
      "+": () => this.zoom(1),
      "-": () => this.zoom(-1),
      "/": () => {
        this.openTab("diagram");
        byId<HTMLDetailsElement>("tools").open = true;
        byId("text").focus();
      },
      "?": () => keys.showModal(),
      Escape: () => this.actions.close(),
    };
    const action = Object.hasOwn(actions, key.key) ? actions[key.key] : undefined;
    if (!action) return;
    key.preventDefault();
    action();
  }
}
