// The side panel: the verdict, the failure and its cause, the command that reproduces the run, and details of the selected event.

import { el, byId } from "./dom.ts";
import type { AssertionResult, Status } from "./data.ts";
import { type Failure, claims, failureOf } from "./failure.ts";
import type { HighlightMode } from "./highlight.ts";
import { NONE, type Run } from "./run.ts";
import { endsSpan } from "./waterfall.ts";
import { outline } from "./outline.ts";
import { type DiffLine, changedLines, diffLines, historyOf } from "./history.ts";
import {
  faultId,
  describeMulticast,
  toText,
  formatCount,
  formatMs,
  nodeName,
  formatRoles,
  describeAsText,
  formatPartition,
} from "./describe.ts";

/** Callbacks for user actions in the panel. */
export interface Actions {
  select(event: number): void;
  highlight(mode: HighlightMode): void;
  explain(assertion: number): void;
  showDeadline(): void;
  close(): void;
  showWaterfall(): void;
  /** Fetches the states and statuses at an event, which the run then does not contain. */
  inspect?(run: Run, event: number): Promise<Inspection>;
}

/** The state of a node before and after a step, and the status of each property after it. */
export interface Inspection {
  before: string;
  after: string;
  statuses: [assertion: string, status: Status][];
}

/** Maximum number of faults that are listed, apart from those that the explanation cites. */
const FAULTS_MAX = 12;

const SIGNS = { held: "✔", violated: "✘", pending: "?", not_exercised: "?", does_not_apply: "–" };
/** Display labels, keyed by the verdict in the run's result. */
export const VERDICTS: Record<string, string> = {
  pass: "Passed",
  fail: "Failed",
  inconclusive: "Inconclusive",
  panicked: "Panicked",
  nondeterministic: "Nondeterministic",
};
/** Symbol and label for each intermediate property status. */
const STATUS_LABELS = {
  held: ["✔", "holds so far"],
  pending: ["…", "pending"],
  violated: ["✘", "violated"],
  not_exercised: ["·", "not exercised yet"],
  does_not_apply: ["–", "does not apply so far"],
};
const HIGHLIGHT_MODES: [HighlightMode, string, string][] = [
  ["direct", "Direct", "Highlight the direct cause and effects"],
  ["chain", "Causes", "Highlight the causal chain"],
  ["past", "Past", "Highlight all events that could have influenced this event"],
  ["future", "Future", "Highlight all events that this event could have influenced"],
];

/** Renders the run's name and verdict, the violation of assertion `explained`, and the other assertions. */
export function renderSummary(run: Run, explained: number, actions: Actions): void {
  const { result } = run;
  const params = Object.entries(result.params)
    .filter(([name, value]) => name !== "n" || value !== result.nodes)
    .map(([name, value]) => `${name}=${value}`);
  const parts: HTMLElement[] = [
    el(
      "header",
      {},
      el(
        "h1",
        {},
        result.scenario,
        ...(result.variant ? [el("i", {}, ` / ${result.variant}`)] : []),
      ),
      ...(result.description
        ? [el("p", { class: "scenario-description" }, result.description)]
        : []),
      el(
        "p",
        { class: "facts" },
        [`seed ${result.seed}`, ...params, `${result.nodes} nodes`].join("  ·  "),
      ),
      ...(run.metadata.roles
        ? [
            el(
              "p",
              { class: "node-roles" },
              formatRoles(run)
                .map((it) => it.replaceAll(" ", "\u00a0"))
                .join("  ·  "),
            ),
          ]
        : []),
      el(
        "p",
        { class: "facts", title: result.protocol },
        `${result.protocol_brief ?? result.protocol} over ${result.links}`,
      ),
    ),
  ];
  const verdict =
    result.panic?.origin === "program" ? "Error" : (VERDICTS[result.verdict] ?? result.verdict);
  parts.push(el("p", { class: `verdict ${result.verdict}` }, el("b", {}, verdict), result.summary));
  byId("toggle-side").className = result.verdict;
  byId("toggle-side").replaceChildren(el("b", {}, verdict));
  parts.push(
    ...result.notes.map(({ level, text }) =>
      el("p", { class: `run-note ${level}` }, el("b", {}, `${level}: `), ...withCode(text)),
    ),
  );
  const panic = failureOf(run, NONE);
  if (panic && result.panic) {
    const { message, location } = result.panic;
    const [headline, ...details] = message.split("\n");
    const stack = el(
      "p",
      { class: "panic" },
      details.map((it) => it.replace(/^ {4}/, "")).join("\n"),
    );
    parts.push(
      el(
        "section",
        { class: "violation" },
        el("p", { class: "message" }, headline),
        stack,
        el("p", { class: "facts" }, location ?? ""),
        ...renderEvidence(panic, actions),
      ),
    );
  }
  const failure = failureOf(run, explained);
  const shown = failure?.assertion;
  if (shown) parts.push(renderViolation(shown, renderEvidence(failure, actions)));
  // Faults help explain the result, so they precede the other assertions.
  parts.push(...renderFaults(run));
  const others = [
    ...result.properties.flatMap((one, index) =>
      one === shown ? [] : [renderAssertion(one, index, actions)],
    ),
    ...result.skipped.map(({ expect, condition }) =>
      el(
        "li",
        {},
        el(
          "div",
          {},
          el("span", { class: "sign", "aria-hidden": true }, "–"),
          el("span", {}, expect, el("small", {}, `skipped: where ${condition}`)),
        ),
      ),
    ),
  ];
  if (others.length > 0)
    parts.push(
      el(
        "section",
        {},
        el("h3", {}, shown ? "Other assertions" : "Assertions"),
        el("ul", { class: "assertions" }, ...others),
      ),
    );
  if (result.reproduce) parts.push(renderReproduce(result.reproduce));
  byId("summary").replaceChildren(...parts);
}

/** Renders a text in which backticks enclose code. */
export function withCode(text: string): (HTMLElement | string)[] {
  return text
    .split(/`([^`]*)`/)
    .map((part, index) => (index % 2 === 1 ? el("code", {}, part) : part));
}

function renderFaults(run: Run): HTMLElement[] {
  const { faults, explanation, notes } = run.result;
  const injected = faults.filter((fault) => fault.id);
  if (injected.length === 0) return [];
  const cited = new Set(
    explanation?.notes.flatMap((note) => note.faults ?? []).map((fault) => fault.id),
  );
  const listed = injected.filter((fault, index) => index < FAULTS_MAX || cited.has(fault.id));
  const list = listed.map(({ id, description, line, fired }) => {
    const hadEffect =
      fired > 0 || notes.some((note) => note.kind === "fired_after_stop" && note.fault === id);
    const facts = [id, line && `scenario line ${line}`, !hadEffect && "had no effect"]
      .filter(Boolean)
      .join(", ");
    return el(
      "li",
      {},
      ...faultTarget(run, id),
      el("span", {}, description),
      ...partitionGroups(run, id),
      el("small", {}, ` ${facts}`),
    );
  });
  if (injected.length > listed.length)
    list.push(
      el("li", { class: "facts" }, `and ${formatCount(injected.length - listed.length)} more`),
    );
  return [
    el("section", {}, el("h3", {}, "Injected faults"), el("ul", { class: "faults" }, ...list)),
  ];
}

/** Renders the target of a fault: the network or the affected nodes, if any. */
function faultTarget(run: Run, fault: string): (HTMLElement | string)[] {
  if (fault.startsWith("network")) return [el("b", {}, "The network"), " "];
  const number = run.metadata.faults.findIndex((name) => name.id === fault);
  const nodes = new Set(
    run.intervals
      .filter((interval) => interval.fault === number && interval.node !== NONE)
      .map((interval) => interval.node),
  );
  const names = [...nodes].sort((a, b) => a - b).map(nodeName);
  if (names.length === 0) return [];
  return [
    el("b", {}, names.length > 6 ? `${formatCount(names.length)} nodes` : names.join(", ")),
    ": ",
  ];
}

/** Renders the groups of a partition. */
function partitionGroups(run: Run, fault: string): (HTMLElement | string)[] {
  const partition = run.partitionOf(run.metadata.faults.findIndex((name) => name.id === fault));
  return partition ? [" ", el("code", {}, formatPartition(partition))] : [];
}

/** Renders the critical path of a failure, its cause, and links to its labeled steps and its deadline. */
function renderEvidence(
  { explanation, steps, deadline }: Failure,
  actions: Actions,
): HTMLElement[] {
  const parts: HTMLElement[] = [];
  if (explanation?.critical_path.length)
    parts.push(
      el("div", { class: "critical-path" }, ...explanation.critical_path.map(renderIndented)),
    );
  for (const { text } of explanation?.notes ?? [])
    parts.push(
      el("p", { class: "cause" }, ...withCode(text.replaceAll("(line ", "(scenario line "))),
    );
  const item = (at: number, text: (HTMLElement | string)[], click?: () => void) => {
    const content = [el("span", { class: "time" }, `${formatMs(at)} ms`), el("span", {}, ...text)];
    return el(
      "li",
      {},
      click
        ? el("button", { type: "button", on: { click } }, ...content)
        : el("div", {}, ...content),
    );
  };
  const items = steps.map(({ event, at, node, label }) =>
    item(
      at,
      node === null ? [label] : [el("b", {}, node), ` ${label}`],
      event === NONE ? undefined : () => actions.select(event),
    ),
  );
  if (deadline)
    items.splice(
      steps.filter((step) => step.at <= deadline.at).length,
      0,
      item(deadline.at, [deadline.label], actions.showDeadline),
    );
  if (items.length > 0) parts.push(el("ol", { class: "steps" }, ...items));
  const lines = explanation?.new_log_lines?.map(({ at_ns, node, text }) =>
    item(at_ns, [el("b", {}, node), " ", el("code", {}, text)]),
  );
  if (lines)
    parts.push(
      el("h3", {}, "Log lines that the run without the needed faults lacks"),
      el("ol", { class: "steps" }, ...lines),
    );
  return parts;
}

/** Renders a line that keeps its indentation when it wraps. */
function renderIndented(line: string): HTMLElement {
  const text = line.trimStart();
  const element = el("p", {}, ...withCode(text));
  element.style.marginLeft = `${(line.length - text.length) * 0.4}em`;
  return element;
}

/** Renders a violated assertion and its claim, followed by the evidence. */
function renderViolation(assertion: AssertionResult, evidence: HTMLElement[]): HTMLElement {
  const facts = [
    assertion.number,
    assertion.line && `scenario line ${assertion.line}`,
    assertion.as_expected && "as expected",
  ]
    .filter(Boolean)
    .join("  ·  ");
  return el(
    "section",
    { class: assertion.as_expected ? "violation expected" : "violation" },
    el("h2", {}, el("span", { "aria-hidden": true }, "✘ "), assertion.expect),
    el("p", { class: "definition" }, `${assertion.definition} `, el("small", {}, facts)),
    ...claims(assertion).map((claim) => el("p", { class: "message" }, claim)),
    ...assertion.breakdown.map(renderIndented),
    ...evidence,
  );
}

function renderAssertion(assertion: AssertionResult, index: number, actions: Actions): HTMLElement {
  const isViolated = assertion.verdict === "violated";
  const state = assertion.as_expected ? "as-expected" : isViolated ? "bad" : "unsure";
  const details = isViolated ? claims(assertion) : [assertion.detail];
  if (assertion.expects_violation && !assertion.as_expected)
    details.push("a violation was expected");
  const content = [
    el(
      "span",
      { class: "sign", "aria-label": assertion.verdict.replace("_", " ") },
      SIGNS[assertion.verdict] ?? "?",
    ),
    el("span", {}, assertion.expect, el("small", {}, details.join("; "))),
  ];
  const title = assertion.definition || undefined;
  const line = isViolated
    ? el(
        "button",
        { type: "button", title, on: { click: () => actions.explain(index) } },
        ...content,
      )
    : el("div", { title }, ...content);
  return el("li", { class: state }, line);
}

function renderReproduce(command: string): HTMLElement {
  // Allow line breaks between words, but not after hyphens.
  const words = command.split(" ").flatMap((word) => [el("span", {}, word), " "]);
  const copy = el("button", { type: "button", class: "copy" }, "Copy");
  copy.addEventListener("click", () => copyToClipboard(copy, command));
  return el(
    "section",
    {},
    el("h3", {}, "Reproduce"),
    el("div", { class: "command" }, el("code", {}, ...words), copy),
  );
}

/** Copies text to the clipboard. Falls back to a selection in browsers that deny local files the Clipboard API. */
export async function copyToClipboard(button: HTMLElement, text: string): Promise<void> {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    const field = el("textarea", { readonly: true });
    field.value = text;
    document.body.append(field);
    field.select();
    document.execCommand("copy");
    field.remove();
  }
  const before = button.textContent;
  button.textContent = "Copied";
  setTimeout(() => (button.textContent = before), 1200);
}

/** Renders the selected event with its cause and effects. Hides the card if no event is selected. */
export function renderEvent(run: Run, event: number, mode: HighlightMode, actions: Actions): void {
  const container = byId("event");
  container.hidden = event === NONE;
  if (event === NONE) return container.replaceChildren();
  const link = (other: number) =>
    el(
      "li",
      {},
      el(
        "button",
        { type: "button", on: { click: () => actions.select(other) } },
        el("span", { class: "time" }, formatMs(run.at[other])),
        el("span", {}, describeAsText(run, other)),
      ),
    );
  const some = (title: string, events: number[]) => {
    if (events.length === 0) return [];
    const more =
      events.length > 6
        ? [el("li", { class: "facts" }, `and ${formatCount(events.length - 6)} more`)]
        : [];
    return [
      el("h3", {}, title),
      el("ul", { class: "related" }, ...events.slice(0, 6).map(link), ...more),
    ];
  };
  const cause = run.cause[event];
  const group = run.group(event);
  const fault = faultId(run, event);
  const choice = HIGHLIGHT_MODES.map(([which, text, title]) =>
    el(
      "button",
      {
        type: "button",
        title,
        "aria-pressed": which === mode,
        on: { click: () => actions.highlight(which) },
      },
      text,
    ),
  );
  container.replaceChildren(
    el(
      "header",
      {},
      el("h2", {}, `Event ${run.id[event]}`),
      el("span", { class: "facts" }, `${formatMs(run.at[event])} ms`),
      el(
        "button",
        {
          type: "button",
          class: "close",
          "aria-label": "Close",
          title: "Close (Esc)",
          on: { click: actions.close },
        },
        "×",
      ),
    ),
    el(
      "p",
      { class: "message" },
      group.length > 1 ? toText(describeMulticast(run, group)) : describeAsText(run, event),
    ),
    ...(fault ? [el("p", { class: "facts" }, run.faultOf(event))] : []),
    el("div", { class: "choice", role: "group", "aria-label": "Highlight mode" }, ...choice),
    ...(endsSpan(run, event)
      ? [
          el(
            "button",
            { type: "button", class: "copy", on: { click: actions.showWaterfall } },
            "Show the waterfall of this request",
          ),
        ]
      : []),
    ...some("Cause", cause === NONE ? [] : [cause]),
    ...some(
      "Effects",
      group.flatMap((one) => run.effects(one)),
    ),
    ...some("Affected messages", run.affectedBy(event)),
    ...(actions.inspect && run.node[event] !== NONE
      ? [renderInspection(run, event, actions.inspect(run, event))]
      : renderRecorded(run, event, actions)),
  );
}

function renderRecorded(run: Run, event: number, actions: Actions): HTMLElement[] {
  const known = historyOf(run).stateAt(event);
  const missing =
    run.node[event] === NONE
      ? []
      : [
          el(
            "p",
            { class: "facts" },
            "This file has no state for this event. Use “view --live” to inspect any event.",
          ),
        ];
  return [
    ...renderStatuses(run, event, actions),
    ...(known ? renderState(run, event, known) : missing),
  ];
}

function renderInspection(run: Run, event: number, inspection: Promise<Inspection>): HTMLElement {
  const container = el("div", {}, "Loading the state…");
  inspection.then(
    (known) => {
      const statuses = known.statuses.map(([name, status]) =>
        el("li", { class: status }, ...renderStatus(name, status)),
      );
      container.replaceChildren(
        el("h3", {}, "Property status after this event"),
        el("ul", { class: "statuses" }, ...statuses),
        ...renderState(run, event, known),
      );
    },
    (error: Error) => container.replaceChildren(error.message),
  );
  return container;
}

function renderStatus(name: string, status: Status): (HTMLElement | string)[] {
  const [sign, label] = STATUS_LABELS[status];
  return [
    el("span", { class: "sign", "aria-hidden": true }, sign),
    name,
    el("small", {}, ` ${label}`),
  ];
}

/** Renders each property's status after the event, linked to the event that set that status. */
function renderStatuses(run: Run, event: number, actions: Actions): HTMLElement[] {
  const mode = ({ expect, name }: AssertionResult) => {
    const change = historyOf(run).statusAt(expect, event);
    if (!change) return [];
    const since = run.indexOf(change.event);
    const content = renderStatus(name, change.status);
    const title = since === NONE ? "Since the start of the run" : `Since event ${change.event}`;
    return [
      el(
        "li",
        { class: change.status },
        since === NONE
          ? el("span", { title }, ...content)
          : el(
              "button",
              { type: "button", title, on: { click: () => actions.select(since) } },
              ...content,
            ),
      ),
    ];
  };
  const all = run.result.properties.flatMap(mode);
  return all.length === 0
    ? []
    : [el("h3", {}, "Property status after this event"), el("ul", { class: "statuses" }, ...all)];
}

/** Renders the event's changes to its node's state, followed by the full state. */
function renderState(
  run: Run,
  event: number,
  known: { before: string; after: string },
): HTMLElement[] {
  const lines = diffLines(outline(known.before), outline(known.after));
  const text = (some: DiffLine[], title: string) =>
    el(
      "pre",
      { tabindex: 0, "aria-label": title },
      ...some.map(({ text, sign }) =>
        el(sign === "+" ? "ins" : sign === "-" ? "del" : "span", {}, text),
      ),
    );
  const node = nodeName(run.node[event]);
  const changed = changedLines(lines);
  const fullState = el(
    "details",
    {},
    el("summary", {}, `Full state of ${node}`),
    text(lines, `State of ${node}`),
  );
  return changed.length === 0
    ? [el("h3", {}, `No state changes in ${node}`), fullState]
    : [el("h3", {}, `State changes in ${node}`), text(changed, `Changes in ${node}`), fullState];
}
