// The viewer's model of a run: indexed events, their causes, and the happens-before relation.

import type { About, Columns, Result, Split } from "./data.ts";
import { Standing } from "./standing.ts";

/** Sentinel for a missing event, node or string. */
export const NONE = -1;

/** Event types that affect a message or the cluster and are not steps of the process in whose lane they appear. */
const NOT_OF_PROCESS = ["drop", "duplicate", "corrupt", "hold", "skip", "fault", "over"];
/** Event types that start or end a fault. */
const SPANS = ["crash", "recover", "away", "join", "fault", "over"];
/** Event types that are local to a process. Hidden by default. */
export const LOCAL = ["arm", "disarm", "timer", "persist", "mark"];

/** An interval during which a fault affects one node or all nodes. */
export interface Span {
  fault: number;
  node: number;
  from: number;
  /** The event that ended the fault, or the event count if it never ended. */
  to: number;
  /** Whether the node is down. */
  down: boolean;
}

/** A recorded run. Events are identified by their index into the column arrays. */
export class Run {
  readonly result: Result;
  readonly about: About;
  readonly count: number;
  /** The event columns. See `Columns`. */
  readonly id: Columns["id"];
  readonly at: Columns["at"];
  readonly node: Columns["node"];
  readonly kind: Columns["kind"];
  readonly text: Columns["text"];
  readonly msg: Columns["msg"];
  readonly peer: Columns["peer"];
  readonly fault: Columns["fault"];
  readonly fate: Columns["fate"];
  readonly span: Columns["span"];
  /** The cause of each event, or `NONE` if it was not recorded. */
  readonly cause: Int32Array;
  /** For each event, the first send of its multicast, or the event itself. */
  readonly lead: Int32Array;
  /** Lazily computed indexes, needed only after user interaction. */
  private steps: Int32Array | null = null;
  private chains: { first: Int32Array; next: Int32Array } | null = null;
  readonly spans: Span[];
  private readonly splits: Map<number, Split>;
  readonly standing: Standing;
  readonly nodes: number;
  /** Number of events of each type. */
  readonly counts: number[];
  /** The index of the `send` event type. */
  readonly send: number;
  /** The largest distance, in events, between a send and its outcome. */
  readonly reach: number;

  constructor({ about, columns }: { about: About; columns: Columns }) {
    const count = about.events;
    this.about = about;
    this.result = about.result;
    this.count = count;
    ({
      id: this.id, at: this.at, node: this.node, kind: this.kind, text: this.text, msg: this.msg, peer: this.peer, fault: this.fault,
      fate: this.fate, span: this.span,
    } = columns);
    this.nodes = about.result.nodes;
    this.counts = new Array(about.kinds.length).fill(0);
    this.cause = new Int32Array(count).fill(NONE);
    this.lead = new Int32Array(count);
    const send = this.send = about.kinds.indexOf("send");
    const { id, at, node, kind, text, peer, counts, cause, lead } = this;
    let reach = 0;
    // A complete trace has no gaps, so indexes can be computed from IDs.
    const isWhole = count > 0 && id[count - 1] - id[0] === count - 1;
    for (let i = 0; i < count; i++) {
      counts[kind[i]] += 1;
      const back = columns.cause[i];
      const from = back === 0 ? NONE : isWhole ? Math.max(NONE, i - back) : this.place(id[i] - back, i);
      cause[i] = from;
      if (i - from > reach && from !== NONE && peer[i] !== NONE && kind[i] !== send) reach = i - from;
      // Consecutive sends with the same payload and cause form a multicast.
      const isWith = i > 0 && kind[i] === send && kind[i - 1] === send && cause[i - 1] === from && at[i - 1] === at[i]
        && text[i - 1] === text[i] && node[i - 1] === node[i];
      lead[i] = isWith ? lead[i - 1] : i;
    }
    this.reach = reach;
    this.spans = this.findSpans();
    this.splits = new Map((about.splits ?? []).filter((split) => split.groups.length > 0).map((split) => [split.fault, split]));
    this.standing = new Standing(this);
  }

  /** Returns the name of an event's type. */
  kindOf(event: number): string {
    return this.about.kinds[this.kind[event]];
  }

  textOf(event: number): string {
    return this.about.texts[this.text[event]] ?? "";
  }

  /** Returns the description of an event's fault, such as `faults[0]: crash after 2 sends`. */
  faultOf(event: number): string {
    return this.about.faults[this.fault[event]] ?? "the network";
  }

  /** Returns the partition with this fault index, or undefined if the fault is not a partition with groups. */
  splitOf(fault: number): Split | undefined {
    return this.splits.get(fault);
  }

  /** Returns the fault interval that starts at this event, if any. */
  spanFrom(event: number): Span | undefined {
    return this.spans.find((span) => span.from === event);
  }

  /** Returns the messages affected by the fault that starts at this event, such as those that a partition drops. */
  struckBy(event: number): number[] {
    const span = this.spanFrom(event);
    const all = [];
    for (let i = event + 1; span && !span.down && i < span.to; i++) {
      if (this.fault[i] === span.fault && this.peer[i] !== NONE) all.push(i);
    }
    return all;
  }

  /** Returns the index of the event with this ID, searching below `end`, or `NONE` if it was not recorded. */
  place(id: number, end = this.count): number {
    // Fast path: a complete trace has no gaps.
    const guess = id - this.id[0];
    if (guess >= 0 && guess < end && this.id[guess] === id) return guess;
    let [low, high] = [0, end];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.id[middle] < id) low = middle + 1;
      else high = middle;
    }
    return low < end && this.id[low] === id ? low : NONE;
  }

  /** For each event, the previous step of the same process. */
  private get before(): Int32Array {
    if (this.steps) return this.steps;
    const before = new Int32Array(this.count).fill(NONE);
    const last = new Int32Array(this.nodes).fill(NONE);
    const ofProcess = this.about.kinds.map((kind) => !NOT_OF_PROCESS.includes(kind));
    for (let i = 0; i < this.count; i++) {
      const node = this.node[i];
      if (node === NONE || !ofProcess[this.kind[i]]) continue;
      before[i] = last[node];
      last[node] = i;
    }
    return (this.steps = before);
  }

  /** Effects as linked lists: each event's first effect and each effect's next sibling. */
  private get lists(): { first: Int32Array; next: Int32Array } {
    if (this.chains) return this.chains;
    const [first, next] = [new Int32Array(this.count).fill(NONE), new Int32Array(this.count).fill(NONE)];
    // Iterate backward and prepend, so that each list is in event order.
    for (let i = this.count - 1; i >= 0; i--) {
      const cause = this.cause[i];
      if (cause === NONE) continue;
      next[i] = first[cause];
      first[cause] = i;
    }
    return (this.chains = { first, next });
  }

  /** Returns the direct effects of an event. */
  effects(event: number): number[] {
    const all = [];
    const { first, next } = this.lists;
    for (let i = first[event]; i !== NONE; i = next[i]) all.push(i);
    return all;
  }

  /** Returns all sends of the event's multicast, or only the event itself. */
  group(event: number): number[] {
    const all = [];
    for (let i = this.lead[event]; i < this.count && this.lead[i] === this.lead[event]; i++) all.push(i);
    return all;
  }

  /** Returns the causal chain that ends at an event, oldest first. */
  chain(event: number): number[] {
    const all = [];
    for (let i = event; i !== NONE; i = this.cause[i]) all.push(i);
    return all.reverse();
  }

  /** Returns the causal past of an event: its causes and the earlier steps of their processes, transitively. */
  past(event: number): Uint8Array {
    const { cause, before } = this;
    const lit = new Uint8Array(this.count);
    lit[event] = 1;
    for (let i = event; i >= 0; i--) {
      if (lit[i] === 0) continue;
      if (cause[i] !== NONE) lit[cause[i]] = 1;
      if (before[i] !== NONE) lit[before[i]] = 1;
    }
    return lit;
  }

  /** Returns the causal future of an event: all events that it could have influenced. */
  future(event: number): Uint8Array {
    const { cause, before } = this;
    const lit = new Uint8Array(this.count);
    lit[event] = 1;
    for (let i = event + 1; i < this.count; i++) {
      const is = (other: number) => other !== NONE && lit[other] === 1;
      if (is(cause[i]) || is(before[i])) lit[i] = 1;
    }
    return lit;
  }

  /** Finds the intervals during which faults were active or nodes were down. */
  private findSpans(): Span[] {
    const spans: Span[] = [];
    const open = new Map<string, Span>();
    const ofSpans = this.about.kinds.map((kind) => SPANS.includes(kind));
    for (let i = 0; i < this.count; i++) {
      if (!ofSpans[this.kind[i]]) continue;
      const kind = this.kindOf(i);
      const down = kind === "crash" || kind === "recover" || kind === "away" || kind === "join";
      const key = `${down} ${this.node[i]} ${down ? 0 : this.fault[i]}`;
      if ((kind === "crash" || kind === "away" || kind === "fault") && !open.has(key)) {
        const span = { fault: this.fault[i], node: this.node[i], from: i, to: this.count, down };
        open.set(key, span);
        spans.push(span);
      } else if (kind === "recover" || kind === "join" || kind === "over") {
        const span = open.get(key);
        if (span) span.to = i;
        open.delete(key);
      }
    }
    return spans;
  }
}
