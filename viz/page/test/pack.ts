// Builds test pages in the CLI's format, from events in the format of `stormglass trace --format jsonl`.

import { readFileSync } from "node:fs";
import { deflateSync } from "node:zlib";
import type {
  AssertionResult,
  Explanation,
  ExplanationRow,
  Metadata,
  Result,
  Violation,
} from "../src/data.ts";

/** An event of a trace in JSON Lines. */
export interface TraceLine {
  id: number;
  cause: number | null;
  t: number;
  node: number | null;
  kind: string;
  text?: string;
  msg?: number;
  to?: number;
  from?: number;
  fault?: number;
  reason?: string;
  duration?: number;
}

const KINDS = [
  "request",
  "output",
  "send",
  "recv",
  "drop",
  "duplicate",
  "corrupt",
  "hold",
  "skip",
  "crash",
  "recover",
  "fault",
  "fault_end",
  "panic",
  "set_timer",
  "cancel",
  "timer",
  "persist",
  "mark",
  "absent",
  "join",
];

/** Returns a violated assertion. */
export function violated(
  assertion: Partial<AssertionResult>,
  violation: Partial<Violation> | null,
): AssertionResult {
  return {
    expect: "always p",
    kind: "always",
    name: "p",
    number: "",
    definition: "",
    verdict: "violated",
    expects_violation: false,
    as_expected: false,
    detail: "",
    breakdown: [],
    obligations: null,
    line: null,
    ...assertion,
    violation: violation && {
      message: "",
      nodes: [],
      since_event: 0,
      violating_event: null,
      conflicts_with_event: null,
      wait: null,
      ...violation,
    },
  };
}

/** Returns a row of an explanation. */
export function row(fields: Partial<ExplanationRow>): ExplanationRow {
  return {
    kind: "step",
    at_ns: 0,
    event: null,
    node: null,
    text: "",
    effects: [],
    notes: [],
    label: null,
    ...fields,
  };
}

/** Returns an explanation whose report shows the short form. */
export function explained(fields: Partial<Explanation>): Explanation {
  return {
    assertion: 0,
    short: { rows: [] },
    long: { rows: [] },
    is_small: false,
    critical_path: [],
    notes: [],
    ...fields,
  };
}

/** Returns the uncompressed bytes of a run. */
export function data(
  result: Partial<Result>,
  lines: TraceLine[],
  faults: { id: string; description: string }[] = [],
  more: Partial<Metadata> = {},
): Buffer {
  const strings = new Map<string, number>();
  const dropReasons: string[] = [];
  const text = (value: string) =>
    strings.get(value) ?? (strings.set(value, strings.size), strings.size - 1);
  const dropReason = (word: string) =>
    dropReasons.includes(word) ? dropReasons.indexOf(word) : dropReasons.push(word) - 1;
  const columns: number[][] = Array.from({ length: 11 }, () => []);
  let before = { id: 0, t: 0 };
  for (const line of lines) {
    const ofFault = ["crash", "recover", "fault", "fault_end"].includes(line.kind);
    const values = [
      line.id - before.id,
      line.t - before.t,
      line.cause === null ? 0 : line.id - line.cause,
      line.node ?? -1,
      KINDS.indexOf(line.kind),
      line.text === undefined || ofFault ? -1 : text(line.text),
      line.msg ?? 0,
      line.to ?? line.from ?? -1,
      line.fault ?? -1,
      line.reason ? dropReason(line.reason) : 0,
      line.duration ?? 0,
    ];
    values.forEach((number, column) => columns[column].push(number));
    before = line;
  }
  const defaults: Result = {
    scenario: "test",
    variant: null,
    seed: "1",
    params: {},
    nodes: 1 + Math.max(0, ...lines.slice(0, 100_000).map((line) => line.node ?? 0)),
    protocol: "P",
    links: "FairLoss",
    verdict: "pass",
    summary: "",
    stop_reason: "quiescent",
    properties: [],
    skipped: [],
    faults: [],
    panic: null,
    explanation: null,
    notes: [],
    metrics: {},
    fingerprint: "0000-0000-0000-0000",
    reproduce: "stormglass run test.ron",
  };
  const metadata: Metadata = {
    result: { ...defaults, ...result },
    kinds: KINDS,
    drop_reasons: dropReasons,
    strings: [...strings.keys()],
    faults,
    events: lines.length,
    widths: columns.map(() => 8),
    unrecorded_events: 0,
    status_changes: [],
    states: [],
    link_traffic: [],
    diverges_at: null,
    ...more,
  };
  const document = Buffer.from(JSON.stringify(metadata));
  const length = Buffer.alloc(4);
  length.writeUInt32LE(document.length);
  return Buffer.concat([
    length,
    document,
    ...columns.map((column) => Buffer.from(Float64Array.from(column).buffer)),
  ]);
}

/** Returns the viewer's HTML with these runs embedded. */
export function page(...runs: Buffer[]): string {
  const template = readFileSync(new URL("../../assets/run.html", import.meta.url), "utf8");
  const element = (run: Buffer) =>
    `<script class="run" type="application/octet-stream">${deflateSync(run).toString("base64")}</script>\n`;
  return template.replace("<!--runs-->", () => runs.map(element).join(""));
}
