// Decodes the trace data that the CLI embeds in the HTML file. Each run is a non-executable script element that contains a zlib stream in
// base64, so the data cannot close the element. The stream holds the length of a JSON document, the document, and the events as columns in
// typed array layout. Events therefore need no individual parsing.

/** The fields of the run directory's `result.json` that the viewer uses. */
export interface Result {
  scenario: string;
  variant: string | null;
  /** The scenario's description. May be missing or empty. */
  about?: string;
  /** The seed, as a string because it may exceed the precision of a JavaScript number. */
  seed: string;
  params: Record<string, unknown>;
  nodes: number;
  protocol: string;
  /** The protocol without its default settings. */
  protocol_brief?: string;
  links: string;
  verdict: string;
  ended: string;
  properties: Finding[];
  faults: { id: string; what: string; fired: number; line: number | null }[];
  metrics: Record<string, unknown>;
  fingerprint: string;
  again: string;
}

/** An assertion and its result. */
export interface Finding {
  expect: string;
  kind: string;
  name: string;
  number: string;
  /** A one-sentence description. Missing or empty if the assertion has no name of its own. */
  meaning?: string;
  verdict: Status;
  meant_to_break: boolean;
  fine: boolean;
  detail: string;
  line: number;
  violation: Violation | null;
}

/** A property violation and its explanation. */
export interface Violation {
  what: string;
  since_event: number;
  since_ns: number;
  nodes: number[];
  why: { event: number | null; text: string; cause: string | null; line: number | null }[];
}

/** All data of a run except its events. */
export interface About {
  result: Result;
  kinds: string[];
  fates: string[];
  texts: string[];
  faults: string[];
  events: number;
  /** Bytes per value in each column. */
  widths: number[];
  left_out: number;
  lights: Stood[];
  states: State[];
  /** Network partitions. Missing if there are none. */
  splits?: Split[];
  /** The role of each node, such as `broker`. Missing if all nodes have the same role. */
  roles?: string[];
  courses?: Course[];
  /** The first event that is absent from the other run in the viewer. */
  parts: number | null;
}

/** The final or intermediate status of an assertion. */
export type Status = "held" | "violated" | "pending" | "not_exercised";

/** A change in an assertion's status at an event. */
export interface Stood {
  event: number;
  sentence: string;
  status: Status;
}

/** A change in a node's state at an event. */
export interface State {
  event: number;
  node: number;
  /** A line diff from the previous state. Each step keeps, deletes and inserts lines. Lines after the last step are kept. */
  steps: [stay: number, go: number, come: string[]][];
}

/** A time series of a metric. */
export interface Course {
  name: string;
  /** `ns`, `bytes`, `share`, or a custom unit. */
  unit: string;
  /** Pairs of virtual time in nanoseconds and value. The value is null if there were no samples. */
  points: [number, number | null][];
}

/** A network partition. Nodes in different groups cannot communicate. */
export interface Split {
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
  fate: Column;
  /** Timer duration, in nanoseconds. */
  span: Column;
}

/** The order of the columns in the stream. */
const ORDER: (keyof Columns)[] = ["id", "at", "cause", "node", "kind", "text", "msg", "peer", "fault", "fate", "span"];
/** The delta-encoded columns. */
const GROWING = ["id", "at"];
/** Typed array constructors, keyed by bytes per value. */
const ARRAYS: Record<number, new (bytes: ArrayBufferLike) => Column> = { 1: Int8Array, 2: Int16Array, 4: Int32Array, 8: Float64Array };

/** Decodes the contents of one script element. */
export async function read(base64: string): Promise<{ about: About; columns: Columns }> {
  const { writable, readable } = new DecompressionStream("deflate");
  const writer = writable.getWriter();
  // The reader below reports decompression errors.
  Promise.all([writer.write(bytes(base64)), writer.close()]).catch(() => {});
  const parts: Uint8Array[] = [];
  let length = 0;
  const reader = readable.getReader();
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    parts.push(part.value);
    length += part.value.length;
  }
  const all = new Uint8Array(length);
  let place = 0;
  for (const part of parts) {
    all.set(part, place);
    place += part.length;
  }
  return unpack(all);
}

function bytes(base64: string): Uint8Array<ArrayBuffer> {
  const native = Uint8Array as unknown as { fromBase64?(text: string): Uint8Array<ArrayBuffer> };
  if (native.fromBase64) return native.fromBase64(base64);
  const text = atob(base64);
  const all = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) all[i] = text.charCodeAt(i);
  return all;
}

/** Parses the JSON document and the columns from the decompressed bytes. */
export function unpack(all: Uint8Array): { about: About; columns: Columns } {
  const length = new DataView(all.buffer, all.byteOffset).getUint32(0, true);
  const about: About = JSON.parse(new TextDecoder().decode(all.subarray(4, 4 + length)));
  let place = 4 + length;
  const columns = ORDER.map((name, order) => {
    const end = place + about.events * about.widths[order];
    const column = new ARRAYS[about.widths[order]](all.buffer.slice(all.byteOffset + place, all.byteOffset + end));
    place = end;
    return [name, GROWING.includes(name) ? summed(column) : column];
  });
  if (place !== all.length) throw new Error("the embedded trace data is corrupt");
  return { about, columns: Object.fromEntries(columns) };
}

/** Returns the prefix sums of a delta-encoded column. */
function summed(column: Column): Float64Array {
  const all = new Float64Array(column.length);
  let sum = 0;
  for (let i = 0; i < all.length; i++) all[i] = sum += column[i];
  return all;
}
