// The side panel: the verdict, the failure and its cause, the command that reproduces the run, and
// details of the selected event.

import { el, byId } from "./dom.ts";
import type { AssertionResult, Result, RunNote, Status } from "./data.ts";
import { type Failure, type LabeledStep, claims, failureOf } from "./failure.ts";
import type { HighlightMode } from "./highlight.ts";
import { NONE, type Run } from "./run.ts";
import { endsSpan } from "./waterfall.ts";
import { describeCause, describeNote } from "./wording.ts";
import { outline } from "./outline.ts";
import { type DiffLine, changedLines, diffLines, historyOf } from "./history.ts";
import {
  faultId,
  describeMulticast,
  toText,
  formatCount,
  formatMs,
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

type Content = (HTMLElement | string)[];
type Fault = Result["faults"][number];
type StepStates = Pick<Inspection, "before" | "after">;

/** Maximum number of faults that are listed, apart from those that the explanation cites. */
const FAULTS_MAX = 12;
/** Maximum number of nodes that are named as the target of a fault. */
const TARGETS_MAX = 6;
/** Maximum number of events in each list of related events. */
const RELATED_MAX = 6;
const SEPARATOR = "  ·  ";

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
const STATUS_LABELS: Record<Status, { sign: string; label: string }> = {
  held: { sign: "✔", label: "holds so far" },
  pending: { sign: "…", label: "pending" },
  violated: { sign: "✘", label: "violated" },
  not_exercised: { sign: "·", label: "not exercised yet" },
  does_not_apply: { sign: "–", label: "does not apply so far" },
};
const HIGHLIGHT_MODES: { mode: HighlightMode; label: string; title: string }[] = [
  { mode: "direct", label: "Direct", title: "Highlight the direct cause and effects" },
  { mode: "chain", label: "Causes", title: "Highlight the causal chain" },
  {
    mode: "past",
    label: "Past",
    title: "Highlight all events that could have influenced this event",
  },
  {
    mode: "future",
    label: "Future",
    title: "Highlight all events that this event could have influenced",
  },
];

/** Renders the run's verdict, the violation of assertion `explained`, and the other assertions. */
export function renderSummary(run: Run, explained: number, actions: Actions): void {
  const { result } = run;
  const verdict = verdictLabel(result);
  const toggle = byId("toggle-side");
  toggle.className = result.verdict;
  toggle.replaceChildren(el("b", {}, verdict));

  const parts: HTMLElement[] = [];
  parts.push(el("p", { class: `verdict ${result.verdict}` }, el("b", {}, verdict), result.summary));
  if (result.udp)
    parts.push(
      el("p", { class: "run-note real" }, `A real run over UDP: ${result.udp.deployment}`),
    );
  parts.push(...renderNotes(result, "warning"));
  parts.push(...renderPanic(run, actions));
  const failure = failureOf(run, explained);
  if (failure?.assertion) {
    parts.push(renderViolation(failure.assertion, renderEvidence(run, failure, actions)));
  }
  parts.push(...renderSnapshotMismatch(result));
  parts.push(renderHeader(run), ...renderNotes(result, "note"));
  // Faults help explain the result, so they precede the other assertions.
  parts.push(...renderFaults(run));
  parts.push(...renderAssertions(result, failure?.assertion ?? null, actions));
  if (result.reproduce) parts.push(renderReproduce(result.reproduce));
  byId("summary").replaceChildren(...parts);
}

function renderNotes({ notes }: Result, level: RunNote["level"]): HTMLElement[] {
  return notes
    .filter((note) => note.level === level)
    .map((note) =>
      el(
        "p",
        { class: `run-note ${level}` },
        el("b", {}, `${level}: `),
        ...withCode(describeNote(note)),
      ),
    );
}

/** Returns the verdict of a run as one word. */
export function verdictLabel(result: Result): string {
  if (result.panic?.origin === "program") return "Error";
  return VERDICTS[result.verdict] ?? result.verdict;
}

/** Renders the name of the scenario, its parameters, the roles of its nodes and its protocol. */
function renderHeader(run: Run): HTMLElement {
  const { result } = run;
  const heading = el("h1", {}, result.scenario);
  if (result.variant) heading.append(el("i", {}, ` / ${result.variant}`));
  const header = el("header", {}, heading);
  if (result.description) {
    header.append(el("p", { class: "scenario-description" }, result.description));
  }

  const facts = [`seed ${result.seed}`];
  for (const [name, value] of Object.entries(result.params)) {
    const isNodeCount = name === "n" && value === result.nodes;
    if (!isNodeCount) facts.push(`${name}=${value}`);
  }
  facts.push(`${result.nodes} nodes`);
  header.append(el("p", { class: "facts" }, facts.join(SEPARATOR)));

  if (run.metadata.roles) {
    const roles = formatRoles(run).map((role) => role.replaceAll(" ", "\u00a0"));
    header.append(el("p", { class: "node-roles" }, roles.join(SEPARATOR)));
  }
  const stack = `${result.protocol_brief ?? result.protocol} over ${result.links}`;
  header.append(el("p", { class: "facts", title: result.protocol }, stack));
  return header;
}

/** Renders the panic of a run with its stack trace and evidence, if there is one. */
function renderPanic(run: Run, actions: Actions): HTMLElement[] {
  const { panic } = run.result;
  const failure = failureOf(run, NONE);
  if (!panic || !failure) return [];
  const [headline, ...details] = panic.message.split("\n");
  const stackTrace = details.map((line) => line.replace(/^ {4}/, "")).join("\n");
  const section = el("section", { class: "violation" });
  section.append(
    el("p", { class: "message" }, headline),
    el("p", { class: "panic" }, stackTrace),
    el("p", { class: "facts" }, panic.location ?? ""),
    ...renderEvidence(run, failure, actions),
  );
  return [section];
}

/** Renders the first difference from the stored snapshot, if there is one. */
function renderSnapshotMismatch({ snapshot_mismatch: mismatch }: Result): HTMLElement[] {
  if (!mismatch) return [];
  const lines = mismatch.excerpt.map((line) => line.replaceAll(/ {2,}/g, " ").trimStart());
  const section = el("section", { class: "violation" });
  section.append(
    el("p", { class: "message" }, mismatch.reason),
    el("p", { class: "panic" }, lines.join("\n")),
  );
  return [section];
}

/** Renders a violated assertion and its claim, followed by the evidence. */
function renderViolation(assertion: AssertionResult, evidence: HTMLElement[]): HTMLElement {
  const facts: string[] = [];
  if (assertion.line) facts.push(`scenario line ${assertion.line}`);
  if (assertion.as_expected) facts.push("as expected");
  const title = assertion.number || undefined;
  const definition = el("p", { class: "definition", title }, `${assertion.definition} `);
  definition.append(el("small", {}, facts.join(SEPARATOR)));

  const section = el("section", { class: "violation" });
  if (assertion.as_expected) section.classList.add("expected");
  section.append(
    el("h2", {}, el("span", { "aria-hidden": true }, "✘ "), assertion.stated ?? assertion.expect),
  );
  for (const claim of claims(assertion)) section.append(el("p", { class: "message" }, claim));
  section.append(...assertion.breakdown.map(renderIndented), definition, ...evidence);
  return section;
}

/** Renders the critical path of a failure, its cause, and links to its steps and its deadline. */
function renderEvidence(
  run: Run,
  { explanation, steps, deadline }: Failure,
  actions: Actions,
): HTMLElement[] {
  const parts: HTMLElement[] = [];
  if (explanation?.critical_path.length) {
    const lines = explanation.critical_path.map(renderIndented);
    parts.push(el("div", { class: "critical-path" }, ...lines));
  }
  for (const note of explanation?.notes ?? []) {
    const text = describeCause(note, (id) => describeFault(run, id));
    parts.push(el("p", { class: "cause" }, ...withCode(text)));
  }

  const items = steps.map((step) => renderStep(step, actions));
  if (deadline) {
    const index = steps.filter((step) => step.at <= deadline.at).length;
    items.splice(index, 0, renderTimedItem(deadline.at, [deadline.label], actions.showDeadline));
  }
  if (items.length > 0) parts.push(el("ol", { class: "steps" }, ...items));

  const stuckAt = explanation?.stuck_at_ns;
  for (const [title, lines] of [
    [
      stuckAt === undefined ? "Stuck state" : `Stuck state at ${formatMs(stuckAt)} ms`,
      explanation?.stuck_state,
    ],
    ["Log lines that the run without the needed faults lacks", explanation?.new_log_lines],
  ] as const) {
    if (!lines) continue;
    const list = el("ol", { class: "steps" });
    for (const { at_ns, node, text } of lines) {
      list.append(renderTimedItem(at_ns, [el("b", {}, node), " ", el("code", {}, text)]));
    }
    parts.push(el("h3", {}, title), list);
  }
  return parts;
}

/** Describes a fault without its ID. */
function describeFault(run: Run, id: string): string {
  if (id === "interleaving") return "the order of events in this run";
  if (id === "network.late") return "the messages that the scenario delays or drops";
  const description = run.result.faults.find((it) => it.id === id)?.description ?? id;
  if (id.startsWith("network")) return `the network ${description}`;
  const targets = formatTargets(
    run,
    run.metadata.faults.findIndex((it) => it.id === id),
  );
  return targets ? `${description} (${targets})` : description;
}

function renderStep({ event, at, node, label }: LabeledStep, actions: Actions): HTMLElement {
  const text = node === null ? [label] : [el("b", {}, node), ` ${label}`];
  if (event === NONE) return renderTimedItem(at, text);
  return renderTimedItem(at, text, () => actions.select(event));
}

/** Renders a list item that starts with a time. With a `click` handler, it is a button. */
function renderTimedItem(at: number, text: Content, click?: () => void): HTMLElement {
  const line = click ? el("button", { type: "button", on: { click } }) : el("div");
  line.append(el("span", { class: "time" }, `${formatMs(at)} ms`), el("span", {}, ...text));
  return el("li", {}, line);
}

/** Renders the first injected faults, and those that the explanation cites. */
function renderFaults(run: Run): HTMLElement[] {
  const { faults, explanation } = run.result;
  const injected = faults.filter((fault) => fault.id);
  if (injected.length === 0) return [];
  const cited = new Set<string>();
  for (const note of explanation?.notes ?? []) {
    for (const fault of note.faults ?? []) cited.add(fault.id);
  }
  const listed = injected.filter((fault, index) => index < FAULTS_MAX || cited.has(fault.id));
  const list = el("ul", { class: "faults" });
  for (const fault of listed) list.append(renderFault(run, fault));
  if (injected.length > listed.length) list.append(renderOmitted(injected.length - listed.length));
  return [el("section", {}, el("h3", {}, "Injected faults"), list)];
}

function renderFault(run: Run, { id, description, line, fired }: Fault): HTMLElement {
  const number = run.metadata.faults.findIndex((fault) => fault.id === id);
  // An interleaving belongs to no node, although its steps can crash some.
  const targets = id === "interleaving" ? "" : formatTargets(run, number);
  const item = el("li");
  if (id.startsWith("network")) item.append(el("b", {}, "The network"), " ");
  else if (targets) item.append(el("b", {}, targets), ": ");
  item.append(el("span", {}, description));
  const partition = run.partitionOf(number);
  if (partition) item.append(" ", el("code", {}, formatPartition(partition)));

  const { notes } = run.result;
  const firedLate = notes.some((note) => note.kind === "fired_after_stop" && note.fault === id);
  const hadEffect = fired > 0 || firedLate;
  const facts = id === "interleaving" ? [] : [id];
  if (line) facts.push(`scenario line ${line}`);
  if (!hadEffect) facts.push("had no effect");
  item.append(el("small", {}, ` ${facts.join(", ")}`));
  return item;
}

/** Names the nodes that a fault affected, if any. */
function formatTargets(run: Run, fault: number): string {
  const nodes = new Set<number>();
  for (const interval of run.intervals) {
    if (interval.fault === fault && interval.node !== NONE) nodes.add(interval.node);
  }
  if (nodes.size > TARGETS_MAX) return `${formatCount(nodes.size)} nodes`;
  return [...nodes]
    .sort((a, b) => a - b)
    .map((node) => run.nameOf(node))
    .join(", ");
}

/** Renders all assertions except `explained`, followed by the skipped ones. */
function renderAssertions(
  result: Result,
  explained: AssertionResult | null,
  actions: Actions,
): HTMLElement[] {
  const list = el("ul", { class: "assertions" });
  for (const [index, assertion] of result.properties.entries()) {
    if (assertion !== explained) list.append(renderAssertion(assertion, index, actions));
  }
  for (const { expect, condition, reason } of result.skipped) {
    const sign = el("span", { class: "sign", "aria-hidden": true }, "–");
    const detail = `skipped: ${reason ?? `where ${condition}`}`;
    const text = el("span", {}, expect, el("small", {}, detail));
    list.append(el("li", {}, el("div", {}, sign, text)));
  }
  if (!list.hasChildNodes()) return [];
  const heading = el("h3", {}, explained ? "Other assertions" : "Assertions");
  return [el("section", {}, heading, list)];
}

function renderAssertion(assertion: AssertionResult, index: number, actions: Actions): HTMLElement {
  const { verdict } = assertion;
  const isViolated = verdict === "violated";
  const details = isViolated ? claims(assertion) : [assertion.detail];
  if (assertion.expects_violation && !assertion.as_expected) {
    details.push("a violation was expected");
  }
  const title = assertion.definition || undefined;
  const click = () => actions.explain(index);
  const line = isViolated
    ? el("button", { type: "button", title, on: { click } })
    : el("div", { title });
  line.append(
    el("span", { class: "sign", "aria-label": verdict.replace("_", " ") }, SIGNS[verdict] ?? "?"),
    el("span", {}, assertion.expect, el("small", {}, details.join("; "))),
  );
  return el("li", { class: assertionClass(assertion) }, line);
}

function assertionClass(assertion: AssertionResult): string {
  if (assertion.as_expected) return "as-expected";
  return assertion.verdict === "violated" ? "bad" : "unsure";
}

function renderReproduce(command: string): HTMLElement {
  const code = el("code");
  // Allow line breaks between words, but not after hyphens.
  for (const word of command.split(" ")) code.append(el("span", {}, word), " ");
  const copy = el("button", { type: "button", class: "copy" }, "Copy");
  copy.addEventListener("click", () => copyToClipboard(copy, command));
  const line = el("div", { class: "command" }, code, copy);
  return el("section", {}, el("h3", {}, "Reproduce"), line);
}

/** Renders the selected event with its cause and effects. Hides the card if there is none. */
export function renderEvent(run: Run, event: number, mode: HighlightMode, actions: Actions): void {
  const container = byId("event");
  container.hidden = event === NONE;
  if (event === NONE) {
    container.replaceChildren();
    return;
  }
  const group = run.group(event);
  const description =
    group.length > 1 ? toText(describeMulticast(run, group)) : describeAsText(run, event);
  const parts = [renderEventHeader(run, event, actions)];
  parts.push(el("p", { class: "message" }, description));
  if (faultId(run, event)) parts.push(el("p", { class: "facts" }, run.faultOf(event)));
  parts.push(renderHighlightModes(mode, actions));
  if (endsSpan(run, event)) {
    const options = { type: "button", class: "copy", on: { click: actions.showWaterfall } };
    parts.push(el("button", options, "Show the waterfall of this request"));
  }

  const cause = run.cause[event];
  if (cause !== NONE) parts.push(...renderRelated(run, "Cause", [cause], actions));
  const effects = group.flatMap((member) => run.effects(member));
  parts.push(...renderRelated(run, "Effects", effects, actions));
  parts.push(...renderRelated(run, "Affected messages", run.affectedBy(event), actions));

  if (actions.inspect && run.node[event] !== NONE) {
    parts.push(renderInspection(run, event, actions.inspect(run, event)));
  } else {
    parts.push(...renderRecordedStatuses(run, event, actions));
    parts.push(...renderRecordedState(run, event));
  }
  container.replaceChildren(...parts);
}

function renderEventHeader(run: Run, event: number, actions: Actions): HTMLElement {
  const heading = el("h2", {}, `Event ${run.id[event]}`);
  const time = el("span", { class: "facts" }, `${formatMs(run.at[event])} ms`);
  const options = { type: "button", class: "close", "aria-label": "Close", title: "Close (Esc)" };
  const close = el("button", options, "×");
  close.addEventListener("click", actions.close);
  return el("header", {}, heading, time, close);
}

function renderHighlightModes(current: HighlightMode, actions: Actions): HTMLElement {
  const group = el("div", { class: "choice", role: "group", "aria-label": "Highlight mode" });
  for (const { mode, label, title } of HIGHLIGHT_MODES) {
    const button = el("button", { type: "button", title, "aria-pressed": mode === current }, label);
    button.addEventListener("click", () => actions.highlight(mode));
    group.append(button);
  }
  return group;
}

/** Renders a heading and links to the first of some events, unless there are none. */
function renderRelated(run: Run, title: string, events: number[], actions: Actions): HTMLElement[] {
  if (events.length === 0) return [];
  const list = el("ul", { class: "related" });
  for (const event of events.slice(0, RELATED_MAX)) {
    const button = el("button", { type: "button", on: { click: () => actions.select(event) } });
    button.append(el("span", { class: "time" }, formatMs(run.at[event])));
    button.append(el("span", {}, describeAsText(run, event)));
    list.append(el("li", {}, button));
  }
  if (events.length > RELATED_MAX) list.append(renderOmitted(events.length - RELATED_MAX));
  return [el("h3", {}, title), list];
}

/** Renders a placeholder, and replaces it with the statuses and the state when they arrive. */
function renderInspection(run: Run, event: number, pending: Promise<Inspection>): HTMLElement {
  const container = el("div", {}, "Loading the state…");
  const show = (inspection: Inspection) => {
    const items: HTMLElement[] = [];
    for (const [name, status] of inspection.statuses) {
      items.push(el("li", { class: status }, ...renderStatus(name, status)));
    }
    container.replaceChildren(...renderStatusList(items), ...renderState(run, event, inspection));
  };
  pending.then(show, (error: Error) => container.replaceChildren(error.message));
  return container;
}

/** Renders each property's status after the event, linked to the event that set that status. */
function renderRecordedStatuses(run: Run, event: number, actions: Actions): HTMLElement[] {
  const items: HTMLElement[] = [];
  for (const { expect, name } of run.result.properties) {
    const change = historyOf(run).statusAt(expect, event);
    if (!change) continue;
    const since = run.indexOf(change.event);
    let line: HTMLElement;
    if (since === NONE) {
      line = el("span", { title: "Since the start of the run" });
    } else {
      line = el("button", { type: "button", title: `Since event ${change.event}` });
      line.addEventListener("click", () => actions.select(since));
    }
    line.append(...renderStatus(name, change.status));
    items.push(el("li", { class: change.status }, line));
  }
  return items.length === 0 ? [] : renderStatusList(items);
}

function renderStatusList(items: HTMLElement[]): HTMLElement[] {
  const heading = el("h3", {}, "Property status after this event");
  return [heading, el("ul", { class: "statuses" }, ...items)];
}

function renderStatus(name: string, status: Status): Content {
  const { sign, label } = STATUS_LABELS[status];
  const symbol = el("span", { class: "sign", "aria-hidden": true }, sign);
  return [symbol, name, el("small", {}, ` ${label}`)];
}

function renderRecordedState(run: Run, event: number): HTMLElement[] {
  const states = historyOf(run).stateAt(event);
  if (states) return renderState(run, event, states);
  if (run.node[event] === NONE) return [];
  const advice = "This file has no state for this event. Use “view --live” to inspect any event.";
  return [el("p", { class: "facts" }, advice)];
}

/** Renders the event's changes to its node's state, followed by the full state. */
function renderState(run: Run, event: number, { before, after }: StepStates): HTMLElement[] {
  const node = run.nameOf(run.node[event]);
  const lines = diffLines(outline(before), outline(after));
  const summary = el("summary", {}, `Full state of ${node}`);
  const fullState = el("details", {}, summary, renderDiff(lines, `State of ${node}`));
  const changed = changedLines(lines);
  if (changed.length === 0) return [el("h3", {}, `No state changes in ${node}`), fullState];
  const changes = renderDiff(changed, `Changes in ${node}`);
  return [el("h3", {}, `State changes in ${node}`), changes, fullState];
}

function renderDiff(lines: DiffLine[], label: string): HTMLElement {
  const block = el("pre", { tabindex: 0, "aria-label": label });
  for (const { text, sign } of lines) {
    if (sign === "+") block.append(el("ins", {}, text));
    else if (sign === "-") block.append(el("del", {}, text));
    else block.append(el("span", {}, text));
  }
  return block;
}

/** Renders the last item of a truncated list. */
function renderOmitted(count: number): HTMLElement {
  return el("li", { class: "facts" }, `and ${formatCount(count)} more`);
}

/** Renders a line that keeps its indentation when it wraps. */
function renderIndented(line: string): HTMLElement {
  const text = line.trimStart();
  const element = el("p", {}, ...withCode(text));
  element.style.marginLeft = `${(line.length - text.length) * 0.4}em`;
  return element;
}

/** Renders a text in which backticks enclose code. */
export function withCode(text: string): Content {
  return text
    .split(/`([^`]*)`/)
    .map((part, index) => (index % 2 === 1 ? el("code", {}, part) : part));
}

/**
 * Copies text to the clipboard. Falls back to a selection in browsers that deny local files the
 * Clipboard API.
 */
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
