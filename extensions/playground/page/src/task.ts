// Long work, of which one piece runs at a time, and the status line.

import { byId, querySelector } from "../../../../viz/page/src/dom.ts";

/** The controls of a request. Aborting the signal ends its worker or process. */
export interface Job {
  signal: AbortSignal;
  /** Shows an activity and its progress, which counts runs unless it has another unit. */
  progress?(
    progress: [activity: string, done: number, total: number | null],
    unit?: "percent" | "none",
  ): void;
}

/** The times after which work gets a progress bar and a hint, in milliseconds. */
const [BAR_MS, HINT_MS] = [200, 3000];

let current: AbortController | undefined;

/** Shows a message or an error. */
export function showStatus(message: string | Error): void {
  byId("status").className = message instanceof Error ? "error" : "";
  byId("status").textContent = message instanceof Error ? message.message : message;
  byId("status").onclick = () => showStatus("");
}

/** Cancels the current work and starts new work, whose errors appear in the status line. */
export async function startTask(
  activity: string,
  work: (job: Job) => Promise<void>,
): Promise<void> {
  current?.abort();
  const controller = (current = new AbortController());
  const bar = querySelector<HTMLProgressElement>(byId("busy"), "progress");
  let hint = 0;
  const progress: Job["progress"] = ([name, done, total], unit) => {
    if (current !== controller) return;
    const amount =
      unit === "percent"
        ? `${Math.floor((100 * done) / (total ?? 1))}%`
        : `run ${done}${total ? ` of ${total}` : ""}`;
    byId("activity").textContent = done === 0 ? `${name}…` : `${name}: ${amount}`;
    if (total) bar.value = done / total;
    else bar.removeAttribute("value");
    clearTimeout(hint);
    if (!unit)
      hint = window.setTimeout(
        () =>
          byId("activity").append(
            " This is taking long. Look for an endless loop, or limit the run with “stop”.",
          ),
        HINT_MS,
      );
  };
  progress([activity, 0, null]);
  const timer = setTimeout(() => current === controller && (byId("busy").hidden = false), BAR_MS);
  byId("rerun").hidden = true;
  byId("cancel").onclick = () => controller.abort(new Error("Stopped."));
  await work({ signal: controller.signal, progress }).catch(
    (error: Error) => current === controller && showStatus(error),
  );
  [timer, hint].forEach((it) => clearTimeout(it));
  if (current !== controller) return;
  byId("busy").hidden = true;
  byId("rerun").hidden =
    !("stale" in document.body.dataset) || byId("status").className !== "error";
}
