// The chart of messages against the number of nodes.

import { byId, el } from "../../../../viz/page/src/dom.ts";
import { call } from "./backend.ts";
import type { Project } from "./project.ts";
import type { Analysis } from "./replies.ts";
import type { Job } from "./task.ts";

/** The protocols that the chart compares with the document's own. */
export const compared = new Set<string>();

/** Measures the protocols and shows the chart. `replot` is called when its options change. */
export async function showCost(
  document: Project,
  controls: Analysis["controls"],
  replot: () => void,
  job: Job,
): Promise<void> {
  const protocols = [...compared].filter((it) => it !== controls?.protocol);
  const [select, faults] = [
    byId<HTMLSelectElement>("compare"),
    byId<HTMLInputElement>("with-faults"),
  ];
  const toggle = (protocol: string) => {
    if (!compared.delete(protocol)) compared.add(protocol);
    replot();
  };
  const others =
    controls?.protocols
      .map(([it]) => it)
      .filter((it) => it !== controls.protocol && !compared.has(it)) ?? [];
  select.replaceChildren(...["Compare with…", ...others].map((it) => new Option(it)));
  select.onchange = () => toggle(select.value);
  faults.onchange = replot;
  byId("compared").replaceChildren(
    ...protocols.map((it) =>
      el(
        "button",
        { type: "button", "aria-label": `Remove ${it}`, on: { click: () => toggle(it) } },
        `${it} ×`,
      ),
    ),
  );
  byId("chart").replaceChildren();
  [byId("plot").hidden, byId("cost-options").hidden] = [true, false];
  const charts = await call("sweep", { document, protocols, with_faults: faults.checked }, job);
  // An image cannot run scripts, whatever its text contains.
  const [light, dark] = charts.map((it) => `data:image/svg+xml,${encodeURIComponent(it)}`);
  byId("chart").replaceChildren(
    el(
      "picture",
      {},
      el("source", { srcset: dark, media: "(prefers-color-scheme: dark)" }),
      el("img", { src: light, alt: "Messages against the number of nodes" }),
    ),
  );
}

/** Removes the chart, which no longer describes the document. */
export function clearCost(): void {
  byId("chart").replaceChildren();
  [byId("plot").hidden, byId("cost-options").hidden] = [false, true];
}
