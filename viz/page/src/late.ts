// Finds the late message of a failure. A trace does not record which messages a fault delayed, so this is inferred from their arrivals.

import type { Explanation } from "./data.ts";
import { faultId } from "./describe.ts";
import { stepStart } from "./history.ts";
import { NONE, type Run } from "./run.ts";
import { type Flight, timelineOf } from "./timeline.ts";

/** The multiple of the median latency above which a message is slow. */
const SLOW_FACTOR = 2.5;

/** Returns the receipt of the message whose delay explains a failure, or `NONE`. `violating` is the event that violates a safety property, or `NONE`. */
export function lateReceipt(run: Run, { notes }: Explanation, violating: number): number {
  const causes = notes.flatMap((note) => note.faults ?? []).map((fault) => fault.id);
  const [isListed, isInterleaved] = ["network.late", "interleaving"].map((id) =>
    causes.includes(id),
  );
  if (!isListed && (violating === NONE || (causes.length > 0 && !isInterleaved))) return NONE;
  const { flights, latency: median } = timelineOf(run);
  const arrivals = flights.filter((it) => !it.isLost && it.end < run.count);
  const latency = (it: Flight) => run.at[it.end] - run.at[it.send];
  const slow = arrivals.filter((it) => latency(it) > SLOW_FACTOR * median);
  if (isListed) {
    // `network.late` can also drop messages.
    const drops = flights.some((it) => it.isLost && faultId(run, it.end) === "network.late");
    return drops ? NONE : (slow.sort((a, b) => latency(b) - latency(a))[0]?.end ?? NONE);
  }

  // The trigger is the message that the violating step handles.
  const trigger = arrivals.find((it) => it.end === stepStart(run, violating));
  if (!trigger) return NONE;
  const isOnChannel = (it: Flight) => it.from === trigger.from && it.to === trigger.to;
  // It is stale if a later message has arrived before it.
  if (arrivals.some((it) => isOnChannel(it) && it.send > trigger.send && it.end < trigger.end))
    return trigger.end;
  // It can be slow, or be the retransmission of a slow message.
  const copy = slow.find(
    (it) =>
      isOnChannel(it) && it.send <= trigger.send && run.text[it.send] === run.text[trigger.send],
  );
  if (isInterleaved && copy) return copy.end;
  // An output is premature if a message in the causal past of the trigger is still in flight.
  if (run.kindOf(violating) !== "output") return NONE;
  const past = run.past(trigger.send);
  const missing = arrivals.find(
    (it) => it.to === trigger.to && it.end > violating && past[run.firstSend[it.send]] !== 0,
  );
  return missing?.end ?? NONE;
}
