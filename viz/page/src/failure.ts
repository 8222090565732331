// The failure that the viewer shows: a violated assertion or a panic, with its labeled steps and its deadline.

import type { AssertionResult, Explanation, Result } from "./data.ts";
import { stepStart } from "./history.ts";
import { type ReportedEvents, locateRows, reportRows } from "./report.ts";
import { NONE, type Run } from "./run.ts";

/** A step that has a role in a failure. */
export interface LabeledStep {
  /** The index of the event, or `NONE` if the viewer does not contain it. */
  event: number;
  /** Virtual time in nanoseconds. */
  at: number;
  node: string | null;
  label: string;
  /** A shorter label for the diagram. Only the receipt of the late message has one. */
  brief?: string;
}

/** A missed deadline. */
export interface Deadline {
  /** Virtual time in nanoseconds. */
  at: number;
  /** Its origin, such as `deadline: 1s after the wait starts`. */
  label: string;
}

/** A violated assertion or a panic. */
export interface Failure {
  /** The assertion, or null for a panic. */
  assertion: AssertionResult | null;
  /** The evidence. A report has it for only one failure. */
  explanation: Explanation | null;
  /** The steps of the explanation. */
  reported: ReportedEvents;
  /** The labeled steps, in order of time. */
  steps: LabeledStep[];
  deadline: Deadline | null;
  /** The receipt of the message whose delay explains the failure, or `NONE`. It is one of the steps. */
  late: number;
}

/** Returns the index of the assertion to show first, or `NONE` for a panic or a run without a violation. */
export function primaryAssertion({ explanation, panic, properties }: Result): number {
  if (explanation) return explanation.assertion ?? NONE;
  if (panic) return NONE;
  const unexpected = properties.findIndex((it) => it.verdict === "violated" && !it.as_expected);
  return unexpected !== NONE ? unexpected : properties.findIndex((it) => it.verdict === "violated");
}

/** Returns the violation of the assertion at `index`, or the panic if `index` is `NONE`. Returns null if there is no such failure. */
export function failureOf(run: Run, index: number): Failure | null {
  const { result } = run;
  const assertion = result.properties[index] ?? null;
  const exists = index === NONE ? result.panic !== null : assertion?.verdict === "violated";
  if (!exists) return null;
  const explanation = (result.explanation?.assertion ?? NONE) === index ? result.explanation : null;
  const rows = reportRows(explanation);
  const named = namedEvents(run, assertion, explanation);
  const late = run.indexOf(explanation?.late_event ?? 0);
  const labeled = rows.flatMap(({ event: id, effect_events, at_ns, node, label }) => {
    if (label === null) return [];
    const first = id === null ? NONE : run.indexOf(id);
    // A step has several events. The label belongs to the one that the violation refers to, such as an output.
    const isEffect = (event: number) => effect_events?.flat().includes(run.id[event]);
    const precise = named.findLast(
      (it) => stepStart(run, it.event) === first || isEffect(it.event),
    );
    const step = { event: precise?.event ?? first, at: precise?.at ?? at_ns, node, label };
    if (late === NONE || first !== late) return [step];
    const receipt = {
      event: late,
      at: at_ns,
      node,
      label: "receives the late message",
      brief: "late message",
    };
    // The violating step can also receive the late message.
    return step.event === late ? [{ ...step, brief: receipt.brief }] : [receipt, step];
  });
  const at = assertion?.violation?.wait?.deadline_ns ?? null;
  const deadline =
    at === null
      ? null
      : { at, label: rows.find((row) => row.kind === "deadline")?.text ?? "deadline" };
  const steps = labeled.length > 0 ? labeled : named;
  return { assertion, explanation, reported: locateRows(run, rows), steps, deadline, late };
}

/** Returns the recorded events that a violation or a panic refers to, in order. They stand in for the steps of an explanation. */
function namedEvents(
  run: Run,
  assertion: AssertionResult | null,
  explanation: Explanation | null,
): LabeledStep[] {
  const critical = explanation?.critical_event;
  const roles: ReturnType<typeof eventRoles> = critical
    ? [[critical.event, "the explained request ends here"]]
    : eventRoles(run.result, assertion);
  const steps = roles.flatMap(([id, label]) => {
    const event = run.indexOf(id ?? 0);
    if (event === NONE) return [];
    return [
      {
        event,
        at: run.at[event],
        node: run.node[event] === NONE ? null : run.nameOf(run.node[event]),
        label,
      },
    ];
  });
  return steps.sort((a, b) => a.event - b.event);
}

function eventRoles(
  { panic }: Result,
  assertion: AssertionResult | null,
): [id: number | null, label: string][] {
  if (!assertion) return panic ? [[panic.event, "the last event before the panic"]] : [];
  const { violation } = assertion;
  if (!violation) return [];
  if (violation.wait)
    return [
      [violation.wait.start_event, "the wait starts here"],
      [violation.wait.met_event, "the late result"],
    ];
  if (isBound(assertion)) return [[violation.since_event, "the largest sample"]];
  return [
    [violation.conflicts_with_event, "the violation conflicts with this"],
    [violation.violating_event ?? violation.since_event, "the violation"],
  ];
}

function isBound(assertion: AssertionResult): boolean {
  return assertion.kind === "metric" && assertion.obligations === null;
}

/** Returns the sentences that state a violation, like `AssertionReport::claims`. */
export function claims(assertion: AssertionResult): string[] {
  const { detail, violation } = assertion;
  if (!violation) return [detail];
  return isBound(assertion) && detail !== violation.message
    ? [detail, violation.message]
    : [violation.message];
}
