// The text beside one row of the diagram.

import { describe, describeMulticast } from "./describe.ts";
import type { DiagramContent } from "./diagram.ts";
import { el } from "./dom.ts";
import type { ReportLine } from "./report.ts";
import { eventsOf } from "./rows.ts";
import { NONE, type Run } from "./run.ts";
import { timelineOf } from "./timeline.ts";

/** Returns the summary of an event's node after it, such as `leader, term 3`. */
export function stateAfter(run: Run, event: number, node: number = run.node[event]): string {
  if (!run.metadata.summaries || node === NONE) return "";
  const summary = timelineOf(run).summary(node, event);
  return [summary?.phase, summary?.detail].filter(Boolean).join(", ");
}

/** Returns the rows whose text must not be cut: those of the report, and the divergence of two runs. */
export function wrappedRows({ failure, divergence, rows }: DiagramContent): Set<number> {
  const events = [...(failure?.reported.lines.keys() ?? []), divergence];
  const visible = events.filter((event) => event !== NONE && rows.visible[event] !== 0);
  return new Set(visible.map((event) => rows.rowOf[event]));
}

/** Returns the whole text of a row, which can take several lines. It does not depend on the viewport. */
export function renderWrapped(content: DiagramContent, row: number): HTMLElement {
  const { run, rows } = content;
  const event = rows.event[row];
  const state = stateAfter(run, event);
  const hasChanged = state !== stateAfter(run, event - 1, run.node[event]);
  const description = renderDescription(content, row, hasChanged ? state : "");
  description.classList.add("wrapped");
  for (const note of reportLine(content, row)?.notes ?? []) {
    description.append(el("small", { class: "step-note" }, `· ${note}`));
  }
  return description;
}

/** Returns the text of a row, with the `state` of its node unless that is empty. */
export function renderDescription(
  content: DiagramContent,
  row: number,
  state: string,
): HTMLElement {
  const { run, rows, failure, divergence } = content;
  const events = eventsOf(rows, row);
  const line = reportLine(content, row);
  const text = line ? renderReported(line) : renderEvents(run, events);
  text.title = text.textContent;
  const description = el("span", { class: "description" }, text);
  if (state && !run.isAtDownNode(events[0])) {
    const title = `State of ${run.nameOf(run.node[events[0]])} after this step`;
    description.append(el("span", { class: "state", title }, state));
  }
  for (const { event, label, brief = label } of failure?.steps ?? []) {
    if (events.includes(event)) description.append(el("mark", { title: label }, brief));
  }
  if (events.includes(divergence)) {
    description.append(el("mark", { class: "divergence" }, "the runs diverge here"));
  }
  return description;
}

function reportLine({ failure, rows }: DiagramContent, row: number): ReportLine | undefined {
  const lines = eventsOf(rows, row).map((event) => failure?.reported.lines.get(event));
  return lines.find((line) => line !== undefined);
}

function renderReported({ isEffect, node, text }: ReportLine): HTMLElement {
  if (isEffect) return el("span", { class: "reported effect" }, text);
  if (node === null) return el("span", { class: "reported" }, text);
  return el("span", { class: "reported" }, el("b", {}, node), ` ${text}`);
}

function renderEvents(run: Run, events: number[]): HTMLElement {
  const { subject, action, payload, details } =
    events.length > 1 ? describeMulticast(run, events) : describe(run, events[0]);
  const text = el("span", {}, el("b", {}, subject), action);
  if (payload) text.append(" ", el("code", {}, payload));
  if (details) text.append(" ", el("small", {}, details));
  return text;
}
