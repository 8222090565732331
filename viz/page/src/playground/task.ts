// Long work, of which one piece runs at a time, and the status line.

import { byId, querySelector } from "../dom.ts";
import type { Job, Progress } from "./backend.ts";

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
export async function startTask(activity: string, work: (job: Job) => Promise<void>): Promise<void> {
  current?.abort();
  const controller = (current = new AbortController());
  const bar = querySelector<HTMLProgressElement>(byId("busy"), "progress");
  let hint = 0;
  const progress = ([name, done, total]: Progress) => {
    if (current !== controller) return;
    byId("activity").textContent = done === 0 ? `${name}…` : `${name}: run ${done}${total ? ` of ${total}` : ""}`;
    if (total) bar.value = done / total;
    else bar.removeAttribute("value");
    clearTimeout(hint);
    hint = window.setTimeout(() => byId("activity").append(" This is taking long. “stop” limits the length of a run."), HINT_MS);
  };
  progress([activity, 0, null]);
  const timer = setTimeout(() => current === controller && (byId("busy").hidden = false), BAR_MS);
  byId("rerun").hidden = true;
  byId("cancel").onclick = () => controller.abort(new Error("Canceled."));
  await work({ signal: controller.signal, progress }).catch((error: Error) => current === controller && showStatus(error));
  [timer, hint].forEach((it) => clearTimeout(it));
  if (current !== controller) return;
  byId("busy").hidden = true;
  byId("rerun").hidden = !("stale" in document.body.dataset);
}
