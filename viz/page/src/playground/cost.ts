// The chart of messages against the number of nodes.

import { byId, el } from "../dom.ts";
import { type Analysis, type Job, type ScenarioDocument, call } from "./backend.ts";

/** The protocols that the chart compares with the document's own. */
export const compared = new Set<string>();

/** Measures the protocols and shows the chart. `replot` is called when its options change. */
export async function showCost(document: ScenarioDocument, controls: Analysis["controls"], replot: () => void, job: Job): Promise<void> {
  const protocols = [...compared].filter((it) => it !== controls?.protocol);
  const [select, faults] = [byId<HTMLSelectElement>("compare"), byId<HTMLInputElement>("with-faults")];
  const toggle = (protocol: string) => {
    if (!compared.delete(protocol)) compared.add(protocol);
    replot();
  };
  const others = controls?.protocols.map(([it]) => it).filter((it) => it !== controls.protocol && !compared.has(it)) ?? [];
  select.replaceChildren(...["Compare with…", ...others].map((it) => new Option(it)));
  select.onchange = () => toggle(select.value);
  faults.onchange = replot;
  byId("compared").replaceChildren(...protocols.map((it) => el("button", { type: "button", "aria-label": `Remove ${it}`, on: { click: () => toggle(it) } }, `${it} ×`)));
  byId("close-cost").onclick = () => (byId("cost").hidden = true);
  byId("chart").replaceChildren();
  byId("cost").hidden = false;
  const { charts, periodic } = await call("sweep", { document, protocols, with_faults: faults.checked }, job);
  const warning = periodic.length === 0 ? "" : el("p", {}, `The counts for ${periodic.join(", ")} include messages that are sent even without a request, such as heartbeats. They overstate the cost of one request.`);
  // An image cannot run scripts, whatever its text contains.
  const [light, dark] = charts.map((it) => `data:image/svg+xml,${encodeURIComponent(it)}`);
  byId("chart").replaceChildren(warning, el("picture", {}, el("source", { srcset: dark, media: "(prefers-color-scheme: dark)" }), el("img", { src: light, alt: "Messages against the number of nodes" })));
}
