// The viewer's model of a run: indexed events, their causes, and the happens-before relation.

import type { Metadata, Columns, Result, Partition } from "./data.ts";

/** Sentinel for a missing event, node or string. */
export const NONE = -1;

/** Event types that affect a message or the cluster and are not steps of the process in whose lane they appear. */
const NON_PROCESS_KINDS = ["drop", "duplicate", "corrupt", "hold", "skip", "fault", "fault_end"];
/** Event types that start or end a fault. */
const FAULT_BOUNDARIES = ["crash", "recover", "absent", "join", "fault", "fault_end"];
/** Event types that are local to a process. Hidden by default. */
export const LOCAL_KINDS = ["set_timer", "cancel", "timer", "persist", "mark"];

/** An interval during which a fault affects one node or all nodes. */
export interface FaultInterval {
  fault: number;
  node: number;
  from: number;
  /** The event that ended the fault, or the event count if it never ended. */
  to: number;
  /** Whether the node is down. */
  down: boolean;
}

/** Returns the number of leading indexes below `length` that satisfy a predicate. */
export function partitionPoint(length: number, holds: (index: number) => boolean): number {
  let [low, high] = [0, length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** A recorded run. Events are identified by their index into the column arrays. */
export class Run {
  readonly result: Result;
  readonly metadata: Metadata;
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
  readonly dropReason: Columns["dropReason"];
  readonly duration: Columns["duration"];
  /** The cause of each event, or `NONE` if it was not recorded. */
  readonly cause: Int32Array;
  /** For each event, the first send of its multicast, or the event itself. */
  readonly firstSend: Int32Array;
  /** Lazily computed indexes, needed only after user interaction. */
  private previousStepCache: Int32Array | null = null;
  private effectListCache: { first: Int32Array; next: Int32Array } | null = null;
  private linkTrafficCache: Uint8Array | null = null;
  readonly intervals: FaultInterval[];
  private readonly partitions: Map<number, Partition>;
  readonly nodes: number;
  /** Number of events of each type. */
  readonly counts: number[];
  /** The index of the `send` event type. */
  readonly send: number;
  /** The largest distance, in events, between a send and its outcome. */
  readonly maxArrowLength: number;

  constructor({ metadata, columns }: { metadata: Metadata; columns: Columns }) {
    const count = metadata.events;
    this.metadata = metadata;
    this.result = metadata.result;
    this.count = count;
    ({
      id: this.id,
      at: this.at,
      node: this.node,
      kind: this.kind,
      text: this.text,
      msg: this.msg,
      peer: this.peer,
      fault: this.fault,
      dropReason: this.dropReason,
      duration: this.duration,
    } = columns);
    this.nodes = metadata.result.nodes;
    this.counts = new Array(metadata.kinds.length).fill(0);
    this.cause = new Int32Array(count).fill(NONE);
    this.firstSend = new Int32Array(count);
    const send = (this.send = metadata.kinds.indexOf("send"));
    const { id, at, node, kind, text, peer, counts, cause, firstSend } = this;
    let maxArrowLength = 0;
    // A complete trace has no gaps, so indexes can be computed from IDs.
    const isComplete = count > 0 && id[count - 1] - id[0] === count - 1;
    for (let i = 0; i < count; i++) {
      counts[kind[i]] += 1;
      const back = columns.cause[i];
      const from =
        back === 0 ? NONE : isComplete ? Math.max(NONE, i - back) : this.indexOf(id[i] - back, i);
      cause[i] = from;
      if (i - from > maxArrowLength && from !== NONE && peer[i] !== NONE && kind[i] !== send)
        maxArrowLength = i - from;
      // Consecutive sends with the same payload and cause form a multicast.
      const isSameMulticast =
        i > 0 &&
        kind[i] === send &&
        kind[i - 1] === send &&
        cause[i - 1] === from &&
        at[i - 1] === at[i] &&
        text[i - 1] === text[i] &&
        node[i - 1] === node[i];
      firstSend[i] = isSameMulticast ? firstSend[i - 1] : i;
    }
    this.maxArrowLength = maxArrowLength;
    this.intervals = this.findIntervals();
    this.partitions = new Map(
      (metadata.partitions ?? [])
        .filter((partition) => partition.groups.length > 0)
        .map((partition) => [partition.fault, partition]),
    );
  }

  /** Returns the name of an event's type. */
  kindOf(event: number): string {
    return this.metadata.kinds[this.kind[event]];
  }

  textOf(event: number): string {
    return this.metadata.strings[this.text[event]] ?? "";
  }

  /** Returns the name of a node in the scenario, or else its number, as in `n3`. */
  nameOf(node: number): string {
    return this.metadata.names?.[node] ?? (node === NONE ? "all" : `n${node}`);
  }

  /** Returns the description of an event's fault, such as `faults[0]: crash after 2 sends`. */
  faultOf(event: number): string {
    const name = this.metadata.faults[this.fault[event]];
    // The description of an interleaving covers all its steps.
    if (name?.id === "interleaving") return "a step that the scenario lists";
    return name ? [name.id, name.description].filter(Boolean).join(": ") : "the network";
  }

  /** Returns the partition with this fault index, or undefined if the fault is not a partition with groups. */
  partitionOf(fault: number): Partition | undefined {
    return this.partitions.get(fault);
  }

  /** Returns whether the node of an event is down after it. */
  isAtDownNode(event: number): boolean {
    return this.intervals.some(
      (it) => it.down && it.node === this.node[event] && it.from <= event && event < it.to,
    );
  }

  /** Returns the fault interval that starts at this event, if any. */
  intervalFrom(event: number): FaultInterval | undefined {
    return this.intervals.find((interval) => interval.from === event);
  }

  /** Returns the messages affected by the fault that starts at this event, such as those that a partition drops. */
  affectedBy(event: number): number[] {
    const interval = this.intervalFrom(event);
    const all = [];
    for (let i = event + 1; interval && !interval.down && i < interval.to; i++) {
      if (this.fault[i] === interval.fault && this.peer[i] !== NONE) all.push(i);
    }
    return all;
  }

  /** Returns the index of the event with this ID, searching below `end`, or `NONE` if it was not recorded. */
  indexOf(id: number, end = this.count): number {
    // Fast path: a complete trace has no gaps.
    const guess = id - this.id[0];
    if (guess >= 0 && guess < end && this.id[guess] === id) return guess;
    const low = partitionPoint(end, (index) => this.id[index] < id);
    return low < end && this.id[low] === id ? low : NONE;
  }

  /** For each event, whether it concerns only the links. */
  get linkTraffic(): Uint8Array {
    if (this.linkTrafficCache) return this.linkTrafficCache;
    const flags = new Uint8Array(this.count);
    for (const id of this.metadata.link_traffic) {
      const event = this.indexOf(id);
      if (event !== NONE) flags[event] = 1;
    }
    return (this.linkTrafficCache = flags);
  }

  /** The virtual time at which the run ended, in nanoseconds. */
  get endTime(): number {
    return Number(this.result.metrics.virtual_time_ns ?? this.at[this.count - 1] ?? 0);
  }

  /** For each event, the previous step of the same process. */
  private get previousStep(): Int32Array {
    if (this.previousStepCache) return this.previousStepCache;
    const previousStep = new Int32Array(this.count).fill(NONE);
    const last = new Int32Array(this.nodes).fill(NONE);
    const isProcessStep = this.metadata.kinds.map((kind) => !NON_PROCESS_KINDS.includes(kind));
    for (let i = 0; i < this.count; i++) {
      const node = this.node[i];
      if (node === NONE || !isProcessStep[this.kind[i]]) continue;
      previousStep[i] = last[node];
      last[node] = i;
    }
    return (this.previousStepCache = previousStep);
  }

  /** Effects as linked lists: each event's first effect and each effect's next sibling. */
  private get effectLists(): { first: Int32Array; next: Int32Array } {
    if (this.effectListCache) return this.effectListCache;
    const [first, next] = [
      new Int32Array(this.count).fill(NONE),
      new Int32Array(this.count).fill(NONE),
    ];
    // Iterate backward and prepend, so that each list is in event order.
    for (let i = this.count - 1; i >= 0; i--) {
      const cause = this.cause[i];
      if (cause === NONE) continue;
      next[i] = first[cause];
      first[cause] = i;
    }
    return (this.effectListCache = { first, next });
  }

  /** Returns the direct effects of an event. */
  effects(event: number): number[] {
    const all = [];
    const { first, next } = this.effectLists;
    for (let i = first[event]; i !== NONE; i = next[i]) all.push(i);
    return all;
  }

  /** Returns all sends of the event's multicast, or only the event itself. */
  group(event: number): number[] {
    const all = [];
    for (
      let i = this.firstSend[event];
      i < this.count && this.firstSend[i] === this.firstSend[event];
      i++
    )
      all.push(i);
    return all;
  }

  /** Returns the event that sent the message of this event to another node, or `NONE`. Of a multicast, it is the first such send. */
  sendOf(event: number): number {
    if (event === NONE || this.peer[event] === NONE) return NONE;
    let send = event;
    while (send !== NONE && this.kind[send] !== this.send) send = this.cause[send];
    if (send === NONE || this.msg[send] !== this.msg[event]) return NONE;
    return (
      (send === event ? this.group(send) : [send]).find(
        (it) => it >= send && this.peer[it] !== this.node[it],
      ) ?? NONE
    );
  }

  /** Returns the causal chain that ends at an event, oldest first. */
  chain(event: number): number[] {
    const all = [];
    for (let i = event; i !== NONE; i = this.cause[i]) all.push(i);
    return all.reverse();
  }

  /** Returns the causal past of an event: its causes and the earlier steps of their processes, transitively. */
  past(event: number): Uint8Array {
    const { cause, previousStep } = this;
    const highlights = new Uint8Array(this.count);
    highlights[event] = 1;
    for (let i = event; i >= 0; i--) {
      if (highlights[i] === 0) continue;
      if (cause[i] !== NONE) highlights[cause[i]] = 1;
      if (previousStep[i] !== NONE) highlights[previousStep[i]] = 1;
    }
    return highlights;
  }

  /** Returns the causal future of an event: all events that it could have influenced. */
  future(event: number): Uint8Array {
    const { cause, previousStep } = this;
    const highlights = new Uint8Array(this.count);
    highlights[event] = 1;
    for (let i = event + 1; i < this.count; i++) {
      const is = (other: number) => other !== NONE && highlights[other] === 1;
      if (is(cause[i]) || is(previousStep[i])) highlights[i] = 1;
    }
    return highlights;
  }

  /** Finds the intervals during which faults were active or nodes were down. */
  private findIntervals(): FaultInterval[] {
    const intervals: FaultInterval[] = [];
    const open = new Map<string, FaultInterval>();
    const isBoundary = this.metadata.kinds.map((kind) => FAULT_BOUNDARIES.includes(kind));
    for (let i = 0; i < this.count; i++) {
      if (!isBoundary[this.kind[i]]) continue;
      const kind = this.kindOf(i);
      const down = kind === "crash" || kind === "recover" || kind === "absent" || kind === "join";
      const key = `${down} ${this.node[i]} ${down ? 0 : this.fault[i]}`;
      if ((kind === "crash" || kind === "absent" || kind === "fault") && !open.has(key)) {
        const interval = {
          fault: this.fault[i],
          node: this.node[i],
          from: i,
          to: this.count,
          down,
        };
        open.set(key, interval);
        intervals.push(interval);
      } else if (kind === "recover" || kind === "join" || kind === "fault_end") {
        // A partition with a `Marked` target begins at that node, but ends at the network.
        const keys =
          this.node[i] === NONE
            ? [...open].filter(([, it]) => it.fault === this.fault[i]).map(([it]) => it)
            : [key];
        for (const ended of keys) {
          const interval = open.get(ended);
          if (interval) interval.to = i;
          open.delete(ended);
        }
      }
    }
    return intervals;
  }
}
