// The menu of actions on a node or a message. Each action is an edit of the scenario.

import { formatDuration, formatMs, nodeName } from "../../../../viz/page/src/describe.ts";
import { byId, el } from "../../../../viz/page/src/dom.ts";
import { type FaultInterval, NONE } from "../../../../viz/page/src/run.ts";
import { type Picked, timelineOf } from "../../../../viz/page/src/timeline.ts";
import type { Action } from "./backend.ts";
import type { Controls } from "./replies.ts";

/** An entry of the menu. It is disabled if there is an `obstacle`, which the menu then shows. */
interface Item {
  id: string;
  label: string;
  action(): Action;
  /** The time from which the animation shows the effect of the action, in nanoseconds. */
  shownAt?: number;
  obstacle?: string | false;
  /** A consequence that the label does not state. */
  note?: string | false;
  input?: HTMLElement;
}

const menu = byId("actions");
/** The element that had the focus before the menu opened. */
let opener: Element | null = null;

/** Closes the menu. */
export function hideActions(): void {
  if (menu.contains(document.activeElement)) (opener as HTMLElement | null)?.focus();
  menu.hidden = true;
}

/** Opens the menu next to a click. */
export function showActions(
  picked: Picked,
  controls: Controls,
  apply: (action: Action, shownAt?: number) => void,
): void {
  const { run, node, send, time, anchor, hideLane } = picked;
  const role = run.metadata.roles?.[node];
  const title =
    send === NONE
      ? [
          `${nodeName(node)}${role ? ` (${role})` : ""}`,
          time === 0 ? "at the start of the run" : `at ${formatMs(time)} ms`,
        ]
      : [
          `Message from ${nodeName(run.node[send])} to ${nodeName(run.peer[send])}`,
          `sent at ${formatMs(run.at[send])} ms`,
        ];
  const button = (id: string, label: string, act: () => void, disabled = false) =>
    el(
      "button",
      { id, type: "button", disabled, on: { click: () => (hideActions(), act()) } },
      label,
    );
  const render = ({ id, label, action, shownAt, obstacle, note, input }: Item) => [
    el(
      "p",
      { class: "buttons" },
      button(id, label, () => apply(action(), shownAt), Boolean(obstacle)),
      ...(input && !obstacle ? [input] : []),
    ),
    ...[obstacle || note].flatMap((it) => (it ? [el("small", {}, it)] : [])),
  ];
  const items = send === NONE ? nodeItems(picked, controls) : messageItems(picked, controls);
  const view = hideLane
    ? [el("p", { class: "buttons" }, button("hide-lane", "Hide this lane", hideLane))]
    : [];
  menu.replaceChildren(
    el("h2", {}, title[0], el("small", {}, title[1])),
    ...items
      .toSorted((a, b) => Number(Boolean(a.obstacle)) - Number(Boolean(b.obstacle)))
      .flatMap(render),
    ...view,
  );
  menu.hidden = false;
  menu.style.left = `${Math.max(4, Math.min(anchor.x + 8, byId("stage").getBoundingClientRect().right - menu.offsetWidth - 4))}px`;
  menu.style.top = `${anchor.y + 12 + menu.offsetHeight < innerHeight ? anchor.y + 12 : Math.max(4, anchor.y - 12 - menu.offsetHeight)}px`;
  opener = document.activeElement;
  if (anchor.isKeyboard) menu.querySelector<HTMLElement>("button:enabled")?.focus();
}

function messageItems({ run, send }: Picked, controls: Controls): Item[] {
  const [id, from, to] = [run.id[send], run.node[send], run.peer[send]];
  const flights = timelineOf(run).flights.filter((it) => it.send === send);
  const lost = flights.every((it) => it.isLost) && "This message already does not arrive.";
  const assumed = controls.are_links_assumed && "The links are then simulated, and retransmit it.";
  const delay = el("input", {
    value: formatDuration(pause(run)).replace(" ", ""),
    "aria-label": "Extra delay",
  });
  return [
    {
      id: "drop",
      label: "Drop it",
      obstacle: lost,
      note: assumed,
      action: () => ({ drop: { send: id } }),
    },
    {
      id: "delay",
      label: "Delay it by",
      obstacle: lost,
      input: delay,
      action: () => ({ delay: { send: id, by: delay.value } }),
    },
    {
      id: "crash-after",
      label: `Crash ${nodeName(from)} just after sending it`,
      action: () => ({ crash_after: { send: id } }),
    },
    {
      id: "cut",
      label: "Cut the link before it is sent",
      obstacle: lost,
      action: () => ({
        cut: { nodes: [from, to], at_ns: Math.max(0, Math.ceil(run.at[send] / 1000) - 1) * 1000 },
      }),
    },
  ];
}

function nodeItems({ run, node, event, time }: Picked, controls: Controls): Item[] {
  // The next whole microsecond is readable in the text, and follows the events on screen.
  const at_ns = time === 0 && event === NONE ? 0 : (Math.floor(time / 1000) + 1) * 1000;
  const active = run.intervals.filter(
    ({ from, to }) => run.at[from] <= at_ns && (to === run.count || at_ns < run.at[to]),
  );
  const outage = active.find((it) => it.down && it.node === node);
  const groupSize = ({ fault }: FaultInterval) => {
    const groups = run.partitionOf(fault)?.groups ?? [];
    return groups.filter((it) => it !== null && it === groups[node]).length;
  };
  // Of several partitions, the one that leaves this node the fewest neighbors matters most.
  const [partition] = active
    .filter((it) => groupSize(it) > 0)
    .sort((a, b) => groupSize(a) - groupSize(b));
  const isIsolated =
    partition !== undefined &&
    groupSize(partition) === 1 &&
    !run.partitionOf(partition.fault)?.groups.includes(null);
  // A fault that has just started would have no effect if it ended now.
  const isNew = ({ from }: FaultInterval) => at_ns - run.at[from] <= 1000;
  const duration = (it: FaultInterval) =>
    isNew(it) ? pause(run) : Math.floor((at_ns - run.at[it.from]) / 1000) * 1000;
  const repeats = (it: FaultInterval): boolean =>
    run.intervals.some(
      (other) => other.fault === it.fault && (other.from > it.to || other.to < it.from),
    );
  const end = (id: string, verb: string, it: FaultInterval): Item => ({
    id,
    label: `${verb} ${isNew(it) ? `after ${formatDuration(pause(run))}` : "now"}`,
    obstacle:
      (run.kindOf(it.from) === "absent" && "This node has not joined yet.") ||
      (repeats(it) && "This fault repeats, so edit its length in the text."),
    shownAt: run.at[it.from] + duration(it),
    action: () => ({ end_fault: { fault: it.fault, after_ns: duration(it) } }),
  });
  const isolate: Item = {
    id: "isolate",
    label: "Isolate",
    obstacle: run.nodes === 1 && "There is no other node.",
    shownAt: at_ns,
    action: () => ({ isolate: { node, at_ns } }),
  };
  const victims = new Set(
    run.intervals.filter((it) => it.fault === outage?.fault).map((it) => it.node),
  ).size;
  const next = timelineOf(run).flights.find((it) => it.from === node && it.send > event);
  const others = Array.from({ length: run.nodes }, (_, it) => it).filter((it) => it !== node);
  const peer = el(
    "select",
    { "aria-label": "Other node" },
    ...others.map((it) => new Option(nodeName(it), String(it))),
  );
  const operation = el("input", {
    value: controls.operation ?? "",
    "aria-label": "Operation",
    spellcheck: "false",
  });
  const down = outage !== undefined && "This node is down.";
  return [
    ...(partition ? [end("heal", "Heal the partition", partition)] : []),
    ...(isIsolated ? [] : [isolate]),
    outage
      ? end("restart", victims > 1 ? `Restart all ${victims} nodes` : "Restart", outage)
      : { id: "crash", label: "Crash", shownAt: at_ns, action: () => ({ crash: { node, at_ns } }) },
    {
      id: "crash-after",
      label: "Crash after its next message",
      obstacle: down || (!next && "It sends no more messages."),
      action: () => ({ crash_after: { send: run.id[next?.send ?? 0] } }),
    },
    {
      id: "cut",
      label: "Cut its link to",
      input: peer,
      shownAt: at_ns,
      obstacle: run.nodes === 1 && "There is no other node.",
      action: () => ({ cut: { nodes: [node, Number(peer.value)], at_ns } }),
    },
    {
      id: "request",
      shownAt: at_ns,
      label: "Request",
      input: operation,
      obstacle: down || (controls.operation === null && "This protocol takes no requests."),
      action: () => ({ request: { node, at_ns, operation: operation.value } }),
    },
  ];
}

/** Returns a round duration of about ten message delays, in nanoseconds. */
function pause(run: Picked["run"]): number {
  return Math.ceil(timelineOf(run).latency / 1e6) * 1e7;
}

document.addEventListener(
  "pointerdown",
  ({ target }) => menu.contains(target as Node) || hideActions(),
);
document.addEventListener("wheel", hideActions, { passive: true });
document.addEventListener("keydown", ({ key, target }) => {
  if (key === "Escape" || (key.startsWith("Arrow") && !menu.contains(target as Node)))
    hideActions();
});
