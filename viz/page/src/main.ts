// Entry point: decodes the embedded runs and displays them.

import { decode } from "./data.ts";
import { byId } from "./dom.ts";
import { Page } from "./page.ts";
import { Run } from "./run.ts";

async function open(): Promise<void> {
  const start = performance.now();
  const data = [...document.querySelectorAll("script.run")].map(
    (element) => element.textContent ?? "",
  );
  const runs = (await Promise.all(data.map(decode))).map((decoded) => new Run(decoded));
  document.title = `${runs[0].result.scenario} – Stormglass`;
  new Page(runs);
  document.body.dataset.took = String(performance.now() - start);
  // Signal readiness after the first frame and the work deferred until then.
  requestAnimationFrame(() => setTimeout(() => (document.body.dataset.ready = "")));
}

open().catch((error: unknown) => {
  byId("note").textContent =
    `Failed to load the trace: ${error instanceof Error ? error.message : error}`;
  byId("note").hidden = false;
});
