// The state of the whole system over time: the messages in flight and the summary of each node.

import type { StateSummary } from "./data.ts";
import { NONE, type Run, partitionPoint } from "./run.ts";

/** A message between two nodes, with the indexes of its send and of its receipt or loss. */
export interface Flight {
  from: number;
  to: number;
  send: number;
  /** The event count if the message was still in flight at the end. */
  end: number;
  isLost: boolean;
}

/** A summary with the index of the event and the time from which it holds. */
export type Change = StateSummary & { event: number; at: number };

/** A node or a message that the user has clicked. */
export interface Picked {
  run: Run;
  node: number;
  /** The event that sent the message, or `NONE` for a node. */
  send: number;
  /** The last event before the time at which an action would apply, and that time in nanoseconds. */
  event: number;
  time: number;
  /** The position of the click in the window. `isKeyboard` means that the actions need the focus. */
  anchor: { x: number; y: number; isKeyboard?: boolean };
  hideLane?(): void;
}

const timelines = new WeakMap<Run, Timeline>();

/** Returns the timeline of a run. It is built on first use. */
export function timelineOf(run: Run): Timeline {
  const timeline = timelines.get(run) ?? new Timeline(run);
  timelines.set(run, timeline);
  return timeline;
}

/** The data of a run's animation. */
export class Timeline {
  readonly flights: Flight[] = [];
  /** The changes of each node, in order. */
  readonly changes: Change[][];
  /** The names of the phases, in the order of their first occurrence. */
  readonly phases: string[];
  /** The median latency and the time of the last event, in nanoseconds. Both are positive. */
  readonly latency: number;
  readonly duration: number;
  readonly run: Run;

  constructor(run: Run) {
    this.run = run;
    // An excerpt does not determine how many outputs a node has made.
    const summaries = run.metadata.summaries ?? (run.metadata.window && []);
    this.changes = Array.from({ length: run.nodes }, () => []);
    for (const [id, node, summary, at] of summaries ?? [])
      this.changes[node]?.push({
        ...summary,
        at,
        event: id === 0 ? NONE : partitionPoint(run.count, (index) => run.id[index] < id),
      });
    const sent = new Map<number, Flight>();
    for (let event = 0; event < run.count; event++) {
      const [kind, node, flight] = [run.kindOf(event), run.node[event], sent.get(run.msg[event])];
      if (kind === "send" && run.peer[event] !== node && run.peer[event] !== NONE) {
        const started = {
          from: node,
          to: run.peer[event],
          send: event,
          end: run.count,
          isLost: false,
        };
        sent.set(run.msg[event], started);
        this.flights.push(started);
      } else if (flight && (kind === "recv" || kind === "drop")) {
        const outcome = { end: event, isLost: kind === "drop" };
        // A duplicated message has several outcomes.
        if (flight.end === run.count) Object.assign(flight, outcome);
        else this.flights.push({ ...flight, ...outcome });
      } else if (kind === "output" && !summaries) {
        this.changes[node].push({
          event,
          at: run.at[event],
          phase: "has an output",
          detail: `output ${this.changes[node].length + 1}`,
        });
      }
    }
    this.phases = [
      ...new Set(summaries?.map(([, , { phase }]) => phase) ?? ["has an output"]),
    ].filter(Boolean);
    this.duration = run.at[run.count - 1] || 1;
    const latencies = Float64Array.from(
      this.flights.filter((it) => !it.isLost && it.end < run.count),
      (it) => run.at[it.end] - run.at[it.send],
    ).sort();
    this.latency = latencies[latencies.length >> 1] || this.duration / 10;
  }

  /** Returns the last event at or before a time, or `NONE`. */
  eventAt(time: number): number {
    return partitionPoint(this.run.count, (event) => this.run.at[event] <= time) - 1;
  }

  /** Returns the time of an event. Indexes outside the run stand for its start and its end. */
  timeOf(event: number): number {
    return event < 0 ? 0 : (this.run.at[event] ?? this.duration);
  }

  /** Returns the summary of a node after an event. */
  summary(node: number, event: number): StateSummary | undefined {
    const changes = this.changes[node];
    return changes[partitionPoint(changes.length, (index) => changes[index].event <= event) - 1];
  }
}
