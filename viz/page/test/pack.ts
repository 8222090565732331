// Builds test pages in the CLI's format, from events in the format of `stormglass trace --format jsonl`.

import { readFileSync } from "node:fs";
import { deflateSync } from "node:zlib";
import type { About, Result } from "../src/data.ts";

/** An event of a trace in JSON Lines. */
export interface Line {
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
  why?: string;
  span?: number;
}

const KINDS = [
  "request", "deliver", "send", "recv", "drop", "duplicate", "corrupt", "hold", "skip", "crash", "recover", "fault", "over", "panic",
  "arm", "disarm", "timer", "persist", "mark",
];

/** Returns the uncompressed bytes of a run. */
export function data(result: Partial<Result>, lines: Line[], faults: string[] = [], more: Partial<About> = {}): Buffer {
  const texts = new Map<string, number>();
  const fates: string[] = [];
  const text = (said: string) => texts.get(said) ?? (texts.set(said, texts.size), texts.size - 1);
  const fate = (word: string) => (fates.includes(word) ? fates.indexOf(word) : fates.push(word) - 1);
  const columns: number[][] = Array.from({ length: 11 }, () => []);
  let before = { id: 0, t: 0 };
  for (const line of lines) {
    const ofFault = ["crash", "recover", "fault", "over"].includes(line.kind);
    const row = [
      line.id - before.id, line.t - before.t, line.cause === null ? 0 : line.id - line.cause, line.node ?? -1,
      KINDS.indexOf(line.kind), line.text === undefined || ofFault ? -1 : text(line.text), line.msg ?? 0,
      line.to ?? line.from ?? -1, line.fault ?? -1, line.why ? fate(line.why) : 0, line.span ?? 0,
    ];
    row.forEach((number, column) => columns[column].push(number));
    before = line;
  }
  const plain: Result = {
    scenario: "test", variant: null, seed: "1", params: {}, nodes: 1 + Math.max(0, ...lines.slice(0, 100_000).map((line) => line.node ?? 0)), protocol: "P", links: "FairLoss",
    verdict: "pass", ended: "quiescent", properties: [], faults: [], metrics: {}, fingerprint: "0000-0000-0000-0000", again: "stormglass run test.ron",
  };
  const about: About = {
    result: { ...plain, ...result }, kinds: KINDS, fates, texts: [...texts.keys()], faults, events: lines.length, widths: columns.map(() => 8), left_out: 0, lights: [], states: [], parts: null, ...more,
  };
  const document = Buffer.from(JSON.stringify(about));
  const length = Buffer.alloc(4);
  length.writeUInt32LE(document.length);
  return Buffer.concat([length, document, ...columns.map((column) => Buffer.from(Float64Array.from(column).buffer))]);
}

/** Returns the viewer's HTML with these runs embedded. */
export function page(...runs: Buffer[]): string {
  const template = readFileSync(new URL("../../assets/run.html", import.meta.url), "utf8");
  const element = (run: Buffer) => `<script class="run" type="application/octet-stream">${deflateSync(run).toString("base64")}</script>\n`;
  return template.replace("<!--runs-->", () => runs.map(element).join(""));
}
