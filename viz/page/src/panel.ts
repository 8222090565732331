// The side panel: the verdict, its explanation, the command that reproduces the run, and details of the selected event.

import { el, the } from "./dom.ts";
import type { Finding } from "./data.ts";
import type { Light } from "./light.ts";
import { NONE, type Run } from "./run.ts";
import { outline } from "./outline.ts";
import { type Line, changes, compare } from "./standing.ts";
import { faultId, groupWords, inOne, many, ms, name, roles, sentence, sides } from "./words.ts";

/** Callbacks for user actions in the panel. */
export interface Acts {
  select(event: number): void;
  light(light: Light): void;
  tell(finding: number): void;
  close(): void;
}

const SIGNS = { held: "✔", violated: "✘", pending: "?", not_exercised: "?" };
/** Display labels, keyed by the verdict in the run's result. */
export const VERDICTS: Record<string, string> = {
  pass: "Passed", fail: "Failed", inconclusive: "Inconclusive", panicked: "Panicked", nondeterministic: "Nondeterministic",
};
/** Symbol and label for each intermediate property status. */
const STANDING = {
  held: ["✔", "holds so far"], pending: ["…", "pending"], violated: ["✘", "violated"], not_exercised: ["·", "not exercised yet"],
};
const LIGHTS: [Light, string, string][] = [
  ["direct", "Direct", "Highlight the direct cause and effects"],
  ["why", "Causes", "Highlight the causal chain"],
  ["past", "Past", "Highlight all events that could have influenced this event"],
  ["future", "Future", "Highlight all events that this event could have influenced"],
];

/** Renders the run's name and verdict, the explanation of assertion `told`, and the other assertions. */
export function story(run: Run, told: number, acts: Acts): void {
  const { result } = run;
  const params = Object.entries(result.params).map(([name, value]) => `${name}=${value}`);
  const finding = result.properties[told];
  const parts: HTMLElement[] = [
    el("header", {},
      el("h1", {}, result.scenario, ...(result.variant ? [el("i", {}, ` / ${result.variant}`)] : [])),
      ...(result.about ? [el("p", { class: "about" }, result.about)] : []),
      el("p", { class: "facts" }, [`seed ${result.seed}`, ...params, `${result.nodes} nodes`].join("  ·  ")),
      ...(run.about.roles ? [el("p", { class: "who" }, roles(run).join("  ·  "))] : []),
      el("p", { class: "facts", title: result.protocol }, `${result.protocol_brief ?? result.protocol} over ${result.links}`)),
  ];
  parts.push(el("p", { class: `verdict ${result.verdict}` }, el("b", {}, VERDICTS[result.verdict] ?? result.verdict), summary(run)));
  if (finding?.violation) parts.push(broken(run, finding, acts));
  // A failed metric assertion has no explanation, so it is listed with the other assertions.
  const others = result.properties.map((one, place) => [one, place] as const).filter(([one, place]) => place !== told || !one.violation);
  const expected: HTMLElement[] = [];
  if (others.length > 0) {
    const list = el("ul", { class: "findings" }, ...others.map(([one, place]) => expectation(one, place, acts)));
    expected.push(el("section", {}, el("h3", {}, finding?.violation ? "Other assertions" : "Assertions"), list));
  }
  // Faults help explain the result, so they precede the other assertions.
  const struck = result.faults.filter((fault) => fault.id);
  if (struck.length > 0) {
    const list = struck.slice(0, 12).map((fault) => el("li", {},
      ...whom(run, fault.id), el("span", {}, fault.what), ...separated(run, fault.id), el("small", {}, ` ${fault.id}${fault.line ? `, line ${fault.line}` : ""}, ${times(fault.fired)}`)));
    parts.push(el("section", {}, el("h3", {}, "Injected faults"), el("ul", { class: "faults" }, ...list)));
  }
  the("story").replaceChildren(...parts, ...expected, again(result.again));
}

/** Renders the target of a fault: the network or the affected nodes, if any. */
function whom(run: Run, fault: string): (HTMLElement | string)[] {
  if (fault.startsWith("network")) return [el("b", {}, "The network"), " "];
  const number = run.about.faults.findIndex((name) => name.startsWith(`${fault}:`));
  const nodes = new Set(run.spans.filter((span) => span.fault === number && span.node !== NONE).map((span) => span.node));
  const names = [...nodes].sort((a, b) => a - b).map(name);
  if (names.length === 0) return [];
  return [el("b", {}, names.length > 6 ? `${many(names.length)} nodes` : names.join(", ")), ": "];
}

/** Renders the groups of a partition. */
function separated(run: Run, fault: string): (HTMLElement | string)[] {
  const split = run.splitOf(run.about.faults.findIndex((name) => name.startsWith(`${fault}:`)));
  return split ? [" ", el("code", {}, sides(split))] : [];
}

function times(count: number): string {
  return count === 0 ? "never fired" : count === 1 ? "fired once" : `fired ${many(count)} times`;
}

function summary(run: Run): string {
  const { metrics, properties } = run.result;
  const all = properties.length;
  const open = properties.filter((finding) => !finding.fine);
  const counts = [["violated", "violated"], ["held", "not violated"], ["pending", "inconclusive"], ["not_exercised", "not exercised"]]
    .map(([verdict, words]) => [open.filter((finding) => finding.verdict === verdict).length, words] as const)
    .filter(([count]) => count > 0)
    .map(([count, words], place) => (place === 0 ? `${count} of ${all} ${words}` : `${count} ${words}`));
  const said = counts.length > 0 ? counts.join(", ") : all > 0 ? `${all} of ${all}` : "";
  return [said, `${many(Number(metrics.events ?? run.count))} events`].filter(Boolean).join("  ·  ");
}

/** Renders a violated assertion, the violation, and its step-by-step explanation. */
function broken(run: Run, finding: Finding, acts: Acts): HTMLElement {
  const violation = finding.violation as NonNullable<Finding["violation"]>;
  const steps = violation.why.map((reason) => {
    const event = reason.event === null ? NONE : run.place(reason.event);
    const [, time, text] = /^([\d.]+m?s)  (.*)$/s.exec(reason.text) ?? ["", "", reason.text];
    // Background network behavior is rarely the root cause.
    const isFault = reason.cause !== null && !reason.cause.startsWith("network");
    const blame = [reason.cause, reason.line && `line ${reason.line}`].filter(Boolean).join(", ");
    const content = [el("span", { class: "time" }, time.replace("ms", "")), el("span", { class: isFault ? "blamed" : "" }, text, ...(blame ? [el("small", {}, ` ${blame}`)] : []))];
    return event === NONE ? el("li", {}, el("div", {}, ...content))
      : el("li", {}, el("button", { type: "button", on: { click: () => acts.select(event) } }, ...content));
  });
  return el("section", { class: finding.fine ? "broken meant" : "broken" },
    el("h2", {}, el("span", { "aria-hidden": true }, "✘ "), finding.expect),
    ...(finding.meaning ? [el("p", { class: "meaning" }, finding.meaning)] : []),
    el("p", { class: "what" }, violation.what),
    el("p", { class: "facts" }, [finding.detail, finding.number, `line ${finding.line}`, finding.fine && "as expected"].filter(Boolean).join("  ·  ")),
    ...(steps.length > 0 ? [el("h3", {}, "Explanation"), el("ol", {}, ...steps)] : []));
}

function expectation(finding: Finding, place: number, acts: Acts): HTMLElement {
  const state = finding.fine ? "fine" : finding.verdict === "violated" ? "bad" : "unsure";
  const content = [
    el("span", { class: "sign", "aria-label": finding.verdict.replace("_", " ") }, SIGNS[finding.verdict] ?? "?"),
    el("span", {}, finding.expect, el("small", {}, finding.detail)),
  ];
  const title = finding.meaning || undefined;
  const line = finding.violation ? el("button", { type: "button", title, on: { click: () => acts.tell(place) } }, ...content) : el("div", { title }, ...content);
  return el("li", { class: state }, line);
}

function again(command: string): HTMLElement {
  // Allow line breaks between words, but not after hyphens.
  const words = command.split(" ").flatMap((word) => [el("span", {}, word), " "]);
  const copy = el("button", { type: "button", class: "copy" }, "Copy");
  copy.addEventListener("click", () => copied(copy, command));
  return el("section", {}, el("h3", {}, "Reproduce"), el("div", { class: "command" }, el("code", {}, ...words), copy));
}

/** Copies text to the clipboard. Falls back to a selection in browsers that deny local files the Clipboard API. */
export async function copied(button: HTMLElement, text: string): Promise<void> {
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
export function card(run: Run, event: number, light: Light, acts: Acts): void {
  const place = the("event");
  place.hidden = event === NONE;
  if (event === NONE) return place.replaceChildren();
  const link = (other: number) => el("li", {}, el("button", { type: "button", on: { click: () => acts.select(other) } },
    el("span", { class: "time" }, ms(run.at[other])), el("span", {}, sentence(run, other))));
  const some = (title: string, events: number[]) => {
    if (events.length === 0) return [];
    const more = events.length > 6 ? [el("li", { class: "facts" }, `and ${many(events.length - 6)} more`)] : [];
    return [el("h3", {}, title), el("ul", { class: "near" }, ...events.slice(0, 6).map(link), ...more)];
  };
  const cause = run.cause[event];
  const group = run.group(event);
  const fault = faultId(run, event);
  const choice = LIGHTS.map(([which, text, title]) =>
    el("button", { type: "button", title, "aria-pressed": which === light, on: { click: () => acts.light(which) } }, text));
  place.replaceChildren(
    el("header", {}, el("h2", {}, `Event ${run.id[event]}`), el("span", { class: "facts" }, `${ms(run.at[event])} ms`),
      el("button", { type: "button", class: "close", "aria-label": "Close", title: "Close (Esc)", on: { click: acts.close } }, "×")),
    el("p", { class: "what" }, group.length > 1 ? inOne(groupWords(run, group)) : sentence(run, event)),
    ...(fault ? [el("p", { class: "facts" }, run.faultOf(event))] : []),
    el("div", { class: "choice", role: "group", "aria-label": "Highlight mode" }, ...choice),
    ...some("Cause", cause === NONE ? [] : [cause]),
    ...some("Effects", group.flatMap((one) => run.effects(one))),
    ...some("Affected messages", run.struckBy(event)),
    ...lights(run, event, acts),
    ...state(run, event),
  );
}

/** Renders each property's status after the event, linked to the event that set that status. */
function lights(run: Run, event: number, acts: Acts): HTMLElement[] {
  const light = ({ expect, name }: Finding) => {
    const stood = run.standing.stood(expect, event);
    if (!stood) return [];
    const [sign, words] = STANDING[stood.status];
    const since = run.place(stood.event);
    const content = [el("span", { class: "sign", "aria-hidden": true }, sign), name, el("small", {}, ` ${words}`)];
    const title = since === NONE ? "Since the start of the run" : `Since event ${stood.event}`;
    return [el("li", { class: stood.status }, since === NONE ? el("span", { title }, ...content)
      : el("button", { type: "button", title, on: { click: () => acts.select(since) } }, ...content))];
  };
  const all = run.result.properties.flatMap(light);
  return all.length === 0 ? [] : [el("h3", {}, "Property status after this event"), el("ul", { class: "lights" }, ...all)];
}

/** Renders the event's changes to its node's state, followed by the full state. */
function state(run: Run, event: number): HTMLElement[] {
  const known = run.standing.state(event);
  if (!known) return [];
  const lines = compare(outline(known.before), outline(known.after));
  const text = (some: Line[], title: string) => el("pre", { tabindex: 0, "aria-label": title },
    ...some.map(({ text, sign }) => el(sign === "+" ? "ins" : sign === "-" ? "del" : "span", {}, text)));
  const who = name(run.node[event]);
  const changed = changes(lines);
  const whole = el("details", {}, el("summary", {}, `Full state of ${who}`), text(lines, `State of ${who}`));
  return changed.length === 0 ? [el("h3", {}, `No state changes in ${who}`), whole]
    : [el("h3", {}, `State changes in ${who}`), text(changed, `Changes in ${who}`), whole];
}
