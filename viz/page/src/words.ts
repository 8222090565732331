// Describes events in plain English, for readers unfamiliar with the protocol or the simulator.

import type { Split } from "./data.ts";
import { printNodes } from "./lanes.ts";
import { NONE, type Run } from "./run.ts";

/** An event description: subject, action, payload and details. */
export interface Words {
  who: string;
  does: string;
  what: string;
  more: string;
}

/** Descriptions of drop reasons. Each follows a phrase such as "n0's message to n3". */
const FATES: Record<string, string> = {
  lost: "is lost in transit",
  corrupted: "is corrupted and dropped",
  overflow: "is dropped by a full queue",
  cut: "is dropped by a partition",
  "not sent": "is not sent",
  refused: "is rejected",
  "no channel": "has no channel",
};

/** Formats a count as `12,345`. The browser's locale formatting takes longer than rendering an entire small trace. */
export function many(number: number): string {
  return String(number).replace(/\B(?=(\d{3})+$)/g, ",");
}

/** Returns a node name such as `n3`, or "all" for `NONE`. */
export function name(node: number): string {
  return node === NONE ? "all" : `n${node}`;
}

/** Formats nanoseconds as milliseconds with three decimal places, like all Stormglass output. */
export function ms(nanoseconds: number): string {
  return (Math.floor(nanoseconds / 1000) / 1000).toFixed(3);
}

/** Formats a duration in a suitable unit. */
export function length(nanoseconds: number): string {
  for (const [unit, size] of [["s", 1e9], ["ms", 1e6], ["µs", 1e3]] as const) {
    if (nanoseconds >= size) return `${Number((nanoseconds / size).toPrecision(3))} ${unit}`;
  }
  return `${nanoseconds} ns`;
}

/** Returns the ID of the fault that caused an event, such as `faults[0]`. */
export function faultId(run: Run, event: number): string {
  return run.fault[event] === NONE ? "" : run.faultOf(event).split(":")[0];
}

/** Formats the groups of a partition, such as `n0, n1 | n2-n4`. */
export function sides(split: Split): string {
  const groups: number[][] = [];
  split.groups.forEach((group, node) => group !== null && (groups[group] ??= []).push(node));
  const names = groups.filter((group) => group.length > 0).map(named);
  const some = names.length > 6 ? [...names.slice(0, 5), `${many(names.length - 5)} more`] : names;
  return some.join(split.one_way ? " ↛ " : " | ");
}

/** Lists the nodes by role, such as `n0 broker`, `n1-n4 consumer`. Empty if all nodes have the same role. */
export function roles(run: Run): string[] {
  const nodes = new Map<string, number[]>();
  run.about.roles?.forEach((role, node) => {
    if (!nodes.has(role)) nodes.set(role, []);
    nodes.get(role)?.push(node);
  });
  return [...nodes].map(([role, some]) => `${named(some)} ${role}`);
}

/** Formats nodes as `n0, n2-n4`, or as a count if the list is too long. */
function named(nodes: number[]): string {
  const text = printNodes(nodes).replace(/\d+/g, "n$&");
  return text.length > 40 ? `${many(nodes.length)} nodes` : text;
}

/** Describes an event. */
export function words(run: Run, event: number): Words {
  const who = name(run.node[event]);
  const peer = run.peer[event] === run.node[event] ? "itself" : name(run.peer[event]);
  const fault = faultId(run, event);
  const message = [run.msg[event] > 0 && `#${run.msg[event]}`, fault].filter(Boolean).join(", ");
  const say = (does: string, more = "", what = run.textOf(event)): Words => ({ who, does: ` ${does}`, what, more });
  const sent = (became: string): Words => ({ ...say("", message), does: `'s message to ${peer} ${became}` });
  const struck = (one: string, all: string): Words =>
    run.node[event] === NONE ? { who: "The network", does: ` ${all}`, what: run.faultOf(event).replace(/^[^:]*: /, ""), more: fault }
      : say(one, run.faultOf(event), "");
  const split = run.node[event] === NONE ? run.splitOf(run.fault[event]) : undefined;
  switch (run.kindOf(event)) {
    case "request": return say("receives request");
    case "deliver": return say("delivers");
    case "send": return say(`sends to ${peer}`, message);
    case "recv": {
      const took = run.cause[event] === NONE ? 0 : run.at[event] - run.at[run.cause[event]];
      return say(`receives from ${peer}`, took > 0 ? `${message}, ${length(took)} later` : message);
    }
    case "drop": {
      const fate = run.about.fates[run.fate[event]];
      if (fate === "down") return say(`is down and misses a message from ${peer}:`, message);
      if (fate === "not received") return say(`fails to receive from ${peer}`, message);
      return sent(FATES[fate] ?? fate);
    }
    case "duplicate": return sent("is duplicated");
    case "corrupt": return sent("is corrupted in transit");
    case "hold": return sent("is held by the network");
    case "skip": return say("is down and skips request");
    case "crash": return say("crashes", run.faultOf(event), "");
    case "recover": return say("restarts", run.faultOf(event), "");
    case "away": return say("is no longer a member", run.faultOf(event), "");
    case "join": return say("joins", run.faultOf(event), "");
    case "fault":
      if (split) {
        const span = run.spanFrom(event);
        const lasts = span && span.to < run.count ? `for ${length(run.at[span.to] - run.at[event])}` : "until the end of the run";
        return { who: "The network", does: " is partitioned:", what: sides(split), more: `${fault}, ${lasts}` };
      }
      return struck("is affected by a fault", "is affected by a fault:");
    case "over":
      if (split) return { who: "The network", does: " partition heals:", what: sides(split), more: fault };
      return struck("recovers from a fault", "recovers from");
    case "panic": return say("panics: the protocol violated an internal invariant", "", "");
    case "arm": return say("sets timer", `for ${length(run.span[event])}`);
    case "disarm": return say("cancels timer");
    case "timer": return say("handles timer");
    case "persist": return say("persists");
    case "mark": return say("records mark");
    default: return say(run.kindOf(event));
  }
}

/** Describes a multicast. */
export function groupWords(run: Run, events: number[]): Words {
  const names = events.map((event) => (run.peer[event] === run.node[event] ? "itself" : name(run.peer[event])));
  const some = names.length > 8 ? [...names.slice(0, 6), `${names.length - 6} more`] : names;
  const numbers = `#${run.msg[events[0]]} – #${run.msg[events[events.length - 1]]}`;
  return { ...words(run, events[0]), does: ` sends to ${some.slice(0, -1).join(", ")} and ${some.at(-1)}`, more: numbers };
}

/** Describes an event in one sentence, for search, screen readers and tooltips. */
export function sentence(run: Run, event: number): string {
  return inOne(words(run, event));
}

/** Joins a description into plain text. */
export function inOne({ who, does, what, more }: Words): string {
  return `${who}${does}${what && ` ${what}`}${more && ` (${more})`}`;
}
