// The controls that disturb a run at the animation's current time.

import type { RunAnimation } from "../animation.ts";
import { formatDuration, formatMs, nodeName } from "../describe.ts";
import { byId } from "../dom.ts";
import { type FaultInterval, NONE } from "../run.ts";
import type { Action } from "./backend.ts";

/** The number of messages in the list, in addition to one that was picked in the animation. */
const MESSAGES_MAX = 40;

/** Updates the controls for a paused animation. */
export function showInterference(animation: RunAnimation, apply: (action: Action) => void): void {
  const { run, event, picked, timeline: { flights } } = animation;
  const [nodeInput, peerInput, operation, delay] = ["node", "peer", "operation", "extra-delay"].map(byId<HTMLInputElement>);
  const valid = (node: number) => Math.max(0, Math.min(run.nodes - 1, Math.floor(node) || 0));
  const node = (nodeInput.valueAsNumber = picked.node = valid(picked.node));
  const peer = (peerInput.valueAsNumber = valid(peerInput.valueAsNumber));
  nodeInput.oninput = () => nodeInput.value && animation.pick({ node: nodeInput.valueAsNumber });
  peerInput.oninput = () => peerInput.value && animation.pick({});

  const pending = flights.filter((it) => it.end > event && !it.isLost);
  const listed = pending.filter((it, index) => index < MESSAGES_MAX || it.send === picked.message);
  if (!listed.some((it) => it.send === picked.message)) picked.message = listed[0]?.send ?? NONE;
  const list = byId<HTMLSelectElement>("message");
  list.replaceChildren(...listed.map(({ from, to, send }) =>
    new Option(`${nodeName(from)} → ${nodeName(to)} at ${formatMs(run.at[send])} ms: ${run.textOf(send)}`, String(send), false, send === picked.message)));
  if (listed.length === 0) list.append(new Option("No later messages"));
  list.onchange = () => animation.pick({ message: Number(list.value) });

  const offer = (id: string, isPossible: boolean, action: () => Action, label?: string) => {
    const button = byId<HTMLButtonElement>(id);
    button.disabled = !isPossible;
    // Replacing the text between the press and the release of a click would cancel that click.
    if (label && button.textContent !== label) button.textContent = label;
    button.onclick = () => isPossible && apply(action());
  };
  // During playback, a click first pauses, which renews the actions before the button receives it.
  byId("interfere").onpointerdown = byId("interfere").onkeydown = () => void (animation.isPlaying && animation.pick({}));

  // The next whole microsecond is readable in the text, and follows the events on screen.
  const at_ns = animation.time === 0 && event === NONE ? 0 : (Math.floor(animation.time / 1000) + 1) * 1000;
  const active = run.intervals.filter(({ from, to }) => run.at[from] <= at_ns && (to === run.count || at_ns < run.at[to]));
  const outage = active.find((it) => it.down && it.node === node);
  const partition = active.find(({ fault }) => {
    const [one, other] = [node, peer].map((it) => run.partitionOf(fault)?.groups[it] ?? null);
    return one !== null && other !== null && one !== other;
  });
    // A fault that has just started would have no effect if it ended now.
  const isNew = ({ from }: FaultInterval) => at_ns - run.at[from] <= 1000;
  const shortOutage = Math.ceil(animation.timeline.latency / 1e6) * 1e7;
  const end = (it: FaultInterval): Action => ({ end_fault: { fault: it.fault, after_ns: isNew(it) ? shortOutage : Math.floor((at_ns - run.at[it.from]) / 1000) * 1000 } });
  const when = (it: FaultInterval) => (isNew(it) ? `in ${formatDuration(shortOutage)}` : "now");
  const victims = new Set(run.intervals.filter((it) => it.fault === outage?.fault).map((it) => it.node)).size;
  const now = (action: Action) => {
    [animation.time, animation.event] = [at_ns, Math.max(0, event)];
    return action;
  };
  const sent = flights.filter((it) => it.from === node);
  const next = sent.find((it) => it.send > event);
  if (outage) offer("crash", run.kindOf(outage.from) === "crash", () => now(end(outage)), `Restart ${victims > 1 ? `all ${victims} nodes ` : ""}${when(outage)}`);
  else offer("crash", true, () => now({ crash: { node, at_ns } }), "Crash now");
  offer("crash-after", sent.length > 0, () => ({ crash_after: { send: run.id[(next ?? sent[0]).send] } }), `Crash after its ${next ? "next" : "first"} message`);
  if (partition) offer("cut", true, () => now(end(partition)), `Heal partition ${when(partition)}`);
  else offer("cut", node !== peer, () => now({ cut: { nodes: [node, peer], at_ns } }), "Cut link to");
  offer("request", !operation.disabled, () => now({ request: { node, at_ns, operation: operation.value } }));
offer("drop", listed.length > 0, () => ({ drop: { send: run.id[picked.message] } }));
  offer("delay", listed.length > 0, () => ({ delay: { send: run.id[picked.message], by: delay.value } }));
}
