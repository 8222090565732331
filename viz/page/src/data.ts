// Decodes the trace data that the CLI embeds in the HTML file. Each run is a non-executable script element that contains a zlib stream in
// base64, so the data cannot close the element. The stream holds the length of a JSON document, the document, and the events as columns in
// typed array layout. Events therefore need no individual parsing.

/** The fields of the run directory's `result.json` that the viewer uses. */
export interface Result {
  scenario: string;
  variant: string | null;
  /** The scenario's description. May be missing or empty. */
  description?: string;
  /** The seed, as a string because it may exceed the precision of a JavaScript number. */
  seed: string;
  params: Record<string, unknown>;
  nodes: number;
  protocol: string;
  /** The protocol without its default settings. */
  protocol_brief?: string;
  links: string;
  verdict: string;
  /** The reason for the verdict, such as `1 of 6 violated`. May be empty. */
  summary: string;
  stop_reason: string;
  properties: AssertionResult[];
  /** The assertions whose `where` condition is false. */
  skipped: { expect: string; condition: string; reason?: string }[];
  /** `fired` is the number of effects, such as crashes or dropped messages. */
  faults: { id: string; description: string; fired: number; line: number | null }[];
  /** `event` is the ID of the last event before the panic. */
  panic: {
    origin?: "protocol" | "program" | "host";
    message: string;
    location: string | null;
    event: number;
  } | null;
  explanation: Explanation | null;
  /** The difference from the stored snapshot. Missing if there is none. */
  snapshot_mismatch?: { reason: string; excerpt: string[] };
  /** The warnings, and the known limits that affected the run. */
  notes: RunNote[];
  metrics: Record<string, unknown>;
  fingerprint: string;
  /** The processes and the network of a real run. Missing or null for a simulation. */
  udp?: { deployment: string } | null;
  /** The command that reproduces the run. Empty if there is none. */
  reproduce: string;
}

/** A fact that qualifies a result. The optional fields depend on `kind`, as in the Rust type `Note`. */
export interface RunNote {
  kind: string;
  level: "note" | "warning";
  text: string;
  fault?: string;
  message?: string;
  node?: string;
  duration_ns?: number;
  excluded?: string | null;
  skipped?: number;
  changed?: number;
  steps?: number;
}

/** An assertion and its result. */
export interface AssertionResult {
  expect: string;
  /** The same with the deadline of the user's file first, if a search checked a longer one. */
  stated?: string;
  kind: string;
  name: string;
  number: string;
  /** A one-sentence description. Empty if the assertion has no name of its own. */
  definition: string;
  verdict: Status;
  expects_violation: boolean;
  as_expected: boolean;
  detail: string;
  /** The parts of a metric that violates its bound. */
  breakdown: string[];
  /** The outcomes of the obligations, if the assertion has any. */
  obligations: object | null;
  line: number | null;
  /** For a bound on a metric, this is the slowest sample or the peak, if there is one. */
  violation: Violation | null;
}

/** A property violation. It refers to events by ID, and 0 is the start of the run. */
export interface Violation {
  message: string;
  nodes: number[];
  since_event: number;
  violating_event: number | null;
  conflicts_with_event: number | null;
  /** The wait for a result that did not come in time. */
  wait: { start_event: number; deadline_ns: number | null; met_event: number | null } | null;
}

/** The evidence for the first violation of a run, or for its panic. */
export interface Explanation {
  /** Index into `properties`, or null for a panic. */
  assertion: number | null;
  short: { rows: ExplanationRow[] };
  long: { rows: ExplanationRow[] };
  /** Whether the report shows the long form. */
  is_small: boolean;
  /** The event that the critical path is about. */
  critical_event?: { event: number; at_ns: number };
  /** The account of a violated bound, which replaces the rows. Indentation shows nesting. */
  critical_path: string[];
  /** The ID of the event in which the message arrives whose delay explains the failure. */
  late_event?: number;
  /** The differences between the initial and the final states of the stuck nodes, and their timers. */
  stuck_state?: NodeLine[];
  stuck_at_ns?: number;
  /** The lines in the logs of programs that a rerun without the causes lacks. */
  new_log_lines?: NodeLine[];
  /** The causes, and other facts that no single step shows. */
  notes: ExplanationNote[];
}

/** A line of text about a node. */
export interface NodeLine {
  at_ns: number;
  node: string;
  text: string;
}

/** A fact about a failure, with the faults that it cites. */
export interface ExplanationNote {
  kind: string;
  text: string;
  faults?: { id: string; crashes?: string[] }[];
}

/** A step of the protocol, or a point in time that matters to the failure. */
export interface ExplanationRow {
  kind: "step" | "fault" | "deadline" | "end" | { repeating: number };
  at_ns: number;
  /** The ID of the step's first event. */
  event: number | null;
  node: string | null;
  text: string;
  effects: string[];
  /** The IDs of the events of each effect, and of the drops of the step's messages. */
  effect_events?: number[][];
  drop_events?: number[];
  /** The fates of the step's messages, and its changes of state. */
  notes: string[];
  /** The role of the step in the failure, such as `the wait starts here`. */
  label: string | null;
}

/** All data of a run except its events. */
export interface Metadata {
  result: Result;
  kinds: string[];
  drop_reasons: string[];
  strings: string[];
  faults: { id: string; description: string }[];
  events: number;
  /** Bytes per value in each column. */
  widths: number[];
  unrecorded_events: number;
  /** The period in which the events are complete, in nanoseconds. Missing unless they are an excerpt of a long run. */
  window?: [from: number, until: number];
  /** The time to show first, in nanoseconds. */
  opens_at?: number;
  status_changes: StatusChange[];
  states: StateChange[];
  /** The first event that `states` does not cover. Missing if they cover the whole run. */
  states_end?: number;
  /** The changes of state summaries. Missing if the protocol has none. */
  summaries?: [event: number, node: number, summary: StateSummary, at: number][];
  /** The spans of requests, each with the event and the time of its end. Missing if the port has none. */
  spans?: [event: number, node: number, span: RequestSpan, end: number][];
  /** Network partitions. Missing if there are none. */
  partitions?: Partition[];
  /** The edges of the topology. Missing if it is complete, or too dense to draw. */
  edges?: [number, number][];
  /** The role of each node, such as `broker`. Missing if all nodes have the same role. */
  roles?: string[];
  /** The name of each node, such as `api`. Missing if the nodes have only numbers. */
  names?: string[];
  metrics?: MetricSeries[];
  /** The IDs of the events that concern only the links, such as acknowledgments. Empty if they are unknown. */
  link_traffic: number[];
  /** The first event that is absent from the other run in the viewer. */
  diverges_at: number | null;
}

/** The final or intermediate status of an assertion. */
export type Status = "held" | "violated" | "pending" | "not_exercised" | "does_not_apply";

/** A change in an assertion's status at an event. */
export interface StatusChange {
  event: number;
  assertion: string;
  status: Status;
}

/** A change in a node's state at an event. */
export interface StateChange {
  event: number;
  node: number;
  /** A diff from the previous state, whose parts are separated by `, `. Each step keeps, deletes and inserts parts. The remaining parts are kept. */
  steps: [stay: number, go: number, come: string[]][];
}

/** A short description of a node's state, such as `leader` and `term 3`. */
export interface StateSummary {
  phase: string;
  detail: string;
  /** A short list, such as the end of a log. */
  items?: string[];
}

/** A timed part of a request. The attempts of one operation can share an ID. */
export interface RequestSpan {
  request: string;
  id: number;
  parent: number | null;
  description: string;
  duration_ns: number;
  is_error: boolean;
}

/** A time series of a metric. */
export interface MetricSeries {
  name: string;
  /** `ns`, `bytes`, `fraction`, or a custom unit. */
  unit: string;
  /** Pairs of virtual time in nanoseconds and value. The value is null if there were no samples. */
  points: [number, number | null][];
}

/** A network partition. Nodes in different groups cannot communicate. */
export interface Partition {
  /** Index into `faults`. */
  fault: number;
  /** The group of each node, or null for a node that can reach all others. Empty if there are no groups. */
  groups: (number | null)[];
  /** Whether only messages from group 0 to group 1 are dropped. */
  one_way: boolean;
}

/** A column, stored in a typed array that is wide enough for its values. */
export type Column = Int8Array | Int16Array | Int32Array | Float64Array;

/** The event columns, each with one value per event. In optional columns, -1 means none. */
export interface Columns {
  /** The event ID used in reports and commands. */
  id: Column;
  /** Virtual time in nanoseconds. */
  at: Column;
  /** The event's ID minus the ID of its cause, or 0 if it has no cause. */
  cause: Column;
  node: Column;
  kind: Column;
  text: Column;
  msg: Column;
  peer: Column;
  fault: Column;
  dropReason: Column;
  /** Timer duration, in nanoseconds. */
  duration: Column;
}

/** The order of the columns in the stream. */
const COLUMN_ORDER: (keyof Columns)[] = [
  "id",
  "at",
  "cause",
  "node",
  "kind",
  "text",
  "msg",
  "peer",
  "fault",
  "dropReason",
  "duration",
];
/** The delta-encoded columns. */
const DELTA_ENCODED = ["id", "at"];
/** Typed array constructors, keyed by bytes per value. */
const ARRAYS: Record<number, new (bytes: ArrayBufferLike) => Column> = {
  1: Int8Array,
  2: Int16Array,
  4: Int32Array,
  8: Float64Array,
};

/** Decodes the contents of one script element. */
export async function decode(base64: string): Promise<{ metadata: Metadata; columns: Columns }> {
  const { writable, readable } = new DecompressionStream("deflate");
  const writer = writable.getWriter();
  // The reader below reports decompression errors.
  Promise.all([writer.write(decodeBase64(base64)), writer.close()]).catch(() => {});
  const chunks: Uint8Array[] = [];
  let length = 0;
  const reader = readable.getReader();
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    chunks.push(chunk.value);
    length += chunk.value.length;
  }
  const all = new Uint8Array(length);
  let offset = 0;
  for (const chunk of chunks) {
    all.set(chunk, offset);
    offset += chunk.length;
  }
  return unpack(all);
}

function decodeBase64(base64: string): Uint8Array<ArrayBuffer> {
  const native = Uint8Array as unknown as { fromBase64?(text: string): Uint8Array<ArrayBuffer> };
  if (native.fromBase64) return native.fromBase64(base64);
  const text = atob(base64);
  const all = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) all[i] = text.charCodeAt(i);
  return all;
}

/** Parses the JSON document and the columns from the decompressed bytes. */
export function unpack(all: Uint8Array): { metadata: Metadata; columns: Columns } {
  const length = new DataView(all.buffer, all.byteOffset).getUint32(0, true);
  const metadata: Metadata = JSON.parse(new TextDecoder().decode(all.subarray(4, 4 + length)));
  let offset = 4 + length;
  const columns = COLUMN_ORDER.map((name, order) => {
    const end = offset + metadata.events * metadata.widths[order];
    const column = new ARRAYS[metadata.widths[order]](
      all.buffer.slice(all.byteOffset + offset, all.byteOffset + end),
    );
    offset = end;
    return [name, DELTA_ENCODED.includes(name) ? prefixSums(column) : column];
  });
  if (offset !== all.length) throw new Error("the embedded trace data is corrupt");
  return { metadata, columns: Object.fromEntries(columns) };
}

/** Returns the prefix sums of a delta-encoded column. */
function prefixSums(column: Column): Float64Array {
  const all = new Float64Array(column.length);
  let sum = 0;
  for (let i = 0; i < all.length; i++) all[i] = sum += column[i];
  return all;
}
