// Describes events in plain English, for readers unfamiliar with the protocol or the simulator.

import type { Partition } from "./data.ts";
import { printNodes } from "./lanes.ts";
import { NONE, type Run } from "./run.ts";

/** An event description: subject, action, payload and details. */
export interface Description {
  subject: string;
  action: string;
  payload: string;
  details: string;
}

/** Descriptions of drop reasons. Each follows a phrase such as "n0's message to n3". */
const DROP_REASONS: Record<string, string> = {
  lost: "is lost in transit",
  corrupted: "is corrupted and dropped",
  overflow: "is dropped by a full queue",
  partitioned: "is dropped by a partition",
  "not sent": "is not sent",
  "sender crashed": "is lost in the sender's crash",
  forgery_rejected: "is rejected",
  "no channel": "has no channel",
  "too large": "is too large to send",
};

/** Formats a count as `12,345`. The browser's locale formatting takes longer than rendering an entire small trace. */
export function formatCount(number: number): string {
  return String(number).replace(/\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ","));
}

/** Returns a node name such as `n3`, or "all" for `NONE`. */
export function nodeName(node: number): string {
  return node === NONE ? "all" : `n${node}`;
}

/** Formats nanoseconds as milliseconds with three decimal places, like all Stormglass output. */
export function formatMs(nanoseconds: number): string {
  return (Math.floor(nanoseconds / 1000) / 1000).toFixed(3);
}

/** Formats a duration in a suitable unit. */
export function formatDuration(nanoseconds: number): string {
  for (const [unit, size] of [
    ["s", 1e9],
    ["ms", 1e6],
    ["µs", 1e3],
  ] as const) {
    if (nanoseconds >= size) return `${Number((nanoseconds / size).toPrecision(3))} ${unit}`;
  }
  return `${nanoseconds} ns`;
}

/** Returns the ID of the fault that caused an event, such as `faults[0]`. */
export function faultId(run: Run, event: number): string {
  return run.fault[event] === NONE
    ? ""
    : (run.metadata.faults[run.fault[event]]?.id ?? "the network");
}

/** Formats the groups of a partition, such as `n0, n1 | n2-n4`. */
export function formatPartition(partition: Partition): string {
  const groups: number[][] = [];
  partition.groups.forEach((group, node) => group !== null && (groups[group] ??= []).push(node));
  const names = groups.filter((group) => group.length > 0).map(formatNodes);
  const listed =
    names.length > 6 ? [...names.slice(0, 5), `${formatCount(names.length - 5)} more`] : names;
  return listed.join(partition.one_way ? " ↛ " : " | ");
}

/** Lists the nodes by role, such as `n0 broker`, `n1-n4 consumer`. Empty if all nodes have the same role. */
export function formatRoles(run: Run): string[] {
  const nodes = new Map<string, number[]>();
  run.metadata.roles?.forEach((role, node) => {
    if (!nodes.has(role)) nodes.set(role, []);
    nodes.get(role)?.push(node);
  });
  return [...nodes].map(([role, listed]) => `${formatNodes(listed)} ${role}`);
}

/** Formats nodes as `n0, n2-n4`, or as a count if the list is too long. */
function formatNodes(nodes: number[]): string {
  const text = printNodes(nodes).replace(/\d+/g, "n$&");
  return text.length > 40 ? `${formatCount(nodes.length)} nodes` : text;
}

/** Describes an event. */
export function describe(run: Run, event: number): Description {
  const subject = run.nameOf(run.node[event]);
  const peer = run.peer[event] === run.node[event] ? "itself" : run.nameOf(run.peer[event]);
  const fault = faultId(run, event);
  const message = [run.msg[event] > 0 && `#${run.msg[event]}`, fault].filter(Boolean).join(", ");
  const nodeEvent = (action: string, details = "", payload = run.textOf(event)): Description => ({
    subject,
    action: ` ${action}`,
    payload,
    details,
  });
  const messageEvent = (outcome: string): Description => ({
    ...nodeEvent("", message),
    action: `'s message to ${peer} ${outcome}`,
  });
  const faultEvent = (nodeAction: string, networkAction: string): Description =>
    run.node[event] === NONE
      ? {
          subject: "The network",
          action: ` ${networkAction}`,
          payload: run.metadata.faults[run.fault[event]]?.description ?? "",
          details: fault,
        }
      : nodeEvent(nodeAction, run.faultOf(event), "");
  const partition = run.node[event] === NONE ? run.partitionOf(run.fault[event]) : undefined;
  switch (run.kindOf(event)) {
    case "request":
      return nodeEvent("receives request");
    case "output":
      return nodeEvent("outputs");
    case "send":
      return nodeEvent(`sends to ${peer}`, message);
    case "recv": {
      const latency = run.cause[event] === NONE ? 0 : run.at[event] - run.at[run.cause[event]];
      return nodeEvent(
        `receives from ${peer}`,
        latency > 0 ? `${message}, ${formatDuration(latency)} later` : message,
      );
    }
    case "drop": {
      const dropReason = run.metadata.drop_reasons[run.dropReason[event]];
      if (dropReason === "down")
        return nodeEvent(`is down and misses a message from ${peer}:`, message);
      if (dropReason === "not received") return nodeEvent(`fails to receive from ${peer}`, message);
      return messageEvent(DROP_REASONS[dropReason] ?? dropReason);
    }
    case "duplicate":
      return messageEvent("is duplicated");
    case "corrupt":
      return messageEvent("is corrupted in transit");
    case "hold":
      return messageEvent("is held by the network");
    case "skip":
      return nodeEvent("is down and skips request");
    case "crash":
      return nodeEvent("crashes", run.faultOf(event), "");
    case "recover":
      return nodeEvent("restarts", run.fault[event] === NONE ? "" : run.faultOf(event), "");
    case "absent":
      return nodeEvent(describeAbsence(run, event), run.faultOf(event), "");
    case "join":
      return nodeEvent("joins", run.faultOf(event), "");
    case "upgrade":
      return nodeEvent(`upgrade ${run.textOf(event)}`, run.faultOf(event), "");
    case "fault":
      if (partition) {
        const interval = run.intervalFrom(event);
        const duration =
          interval && interval.to < run.count
            ? `for ${formatDuration(run.at[interval.to] - run.at[event])}`
            : "until the end of the run";
        return {
          subject: "The network",
          action: " is partitioned:",
          payload: formatPartition(partition),
          details: `${fault}, ${duration}`,
        };
      }
      return faultEvent("is affected by a fault", "is affected by a fault:");
    case "fault_end":
      if (partition)
        return {
          subject: "The network",
          action: " partition heals:",
          payload: formatPartition(partition),
          details: fault,
        };
      return faultEvent("recovers from a fault", "recovers from");
    case "panic":
      return nodeEvent(
        run.result.panic?.origin === "program"
          ? "fails with an error"
          : "panics: the protocol violated an internal invariant",
        "",
        "",
      );
    case "set_timer":
      return nodeEvent("sets timer", `for ${formatDuration(run.duration[event])}`);
    case "cancel":
      return nodeEvent("cancels timer");
    case "timer":
      return nodeEvent("handles timer");
    case "persist":
      return nodeEvent("persists");
    case "mark":
      return nodeEvent("records mark");
    case "log":
      return nodeEvent("logs");
    default:
      return nodeEvent(run.kindOf(event));
  }
}

/** A node that is absent from the start has never been a member. */
function describeAbsence(run: Run, event: number): string {
  if (run.at[event] > 0) return "is no longer a member";
  const joins = (run.intervalFrom(event)?.to ?? run.count) < run.count;
  return joins ? "has not joined yet" : "is not a member";
}

/** Describes a multicast. */
export function describeMulticast(run: Run, events: number[]): Description {
  const names = events.map((event) =>
    run.peer[event] === run.node[event] ? "itself" : run.nameOf(run.peer[event]),
  );
  const listed = names.length > 8 ? [...names.slice(0, 6), `${names.length - 6} more`] : names;
  const numbers = `#${run.msg[events[0]]} – #${run.msg[events[events.length - 1]]}`;
  return {
    ...describe(run, events[0]),
    action: ` sends to ${listed.slice(0, -1).join(", ")} and ${listed.at(-1)}`,
    details: numbers,
  };
}

/** Describes an event in one sentence, for search, screen readers and tooltips. */
export function describeAsText(run: Run, event: number): string {
  return toText(describe(run, event));
}

/** Joins a description into plain text. */
export function toText({ subject, action, payload, details }: Description): string {
  return `${subject}${action}${payload && ` ${payload}`}${details && ` (${details})`}`;
}

/** States which events of a run are missing. Returns an empty string if none are. */
export function describeExtent(
  { metadata: { window, unrecorded_events: missing } }: Run,
  canLoad: boolean,
): string {
  const advice = canLoad ? "Click a chart or the overview" : "Use “view --at TIME”";
  if (window)
    return `The diagram and the waterfalls hold only the events from ${window.map(formatDuration).join(" to ")}. ${advice} for another part.`;
  return missing > 0 ? `The last ${formatCount(missing)} events were not recorded.` : "";
}
