// The toolbar above the diagram: search, filters, and spacing.

import { el, byId } from "./dom.ts";
import { parseNodes, printNodes } from "./lanes.ts";
import { copyToClipboard } from "./panel.ts";
import type { Run } from "./run.ts";
import type { View } from "./view.ts";
import { formatCount } from "./describe.ts";

/** Debounce delay of the search field, in milliseconds. */
const DEBOUNCE_MS = 120;

/** Registers the toolbar's listeners. `change` receives each view update; an empty node list selects the default nodes. */
export function listen(
  run: () => Run,
  view: () => View,
  change: (change: Partial<View>) => void,
): void {
  const text = byId<HTMLInputElement>("text");
  let timer = 0;
  text.addEventListener("input", () => {
    clearTimeout(timer);
    timer = window.setTimeout(() => change({ text: text.value }), DEBOUNCE_MS);
  });
  const nodes = byId<HTMLInputElement>("nodes");
  nodes.addEventListener("change", () => change({ nodes: parseNodes(nodes.value, run().nodes) }));
  byId("only").addEventListener("click", () => change({ only: !view().only }));
  byId("link-traffic").addEventListener("change", () =>
    change({ linkTraffic: !view().linkTraffic }),
  );
  for (const axis of ["order", "time"] as const)
    byId(axis).addEventListener("click", () => change({ axis }));
  byId("help").addEventListener("click", () => byId<HTMLDialogElement>("keys").showModal());
  const link = byId<HTMLButtonElement>("link");
  link.addEventListener("click", () => copyToClipboard(link, location.href));
  byId("kinds").addEventListener("change", (event) => {
    const { name, checked } = event.target as HTMLInputElement;
    const others = view().hidden.filter((kind) => kind !== name);
    change({ hidden: checked ? others : [...others, name] });
  });
}

/** Updates the toolbar with the current options and the number of visible events. */
export function show(run: Run, view: View, visibleCount: number, isHighlighted: boolean): void {
  const all = formatCount(run.count);
  byId("count").textContent =
    visibleCount === run.count ? `${all} events` : `${formatCount(visibleCount)} of ${all} events`;
  const text = byId<HTMLInputElement>("text");
  if (document.activeElement !== text) text.value = view.text;
  byId<HTMLInputElement>("nodes").value = printNodes(view.nodes);
  byId("only").setAttribute("aria-pressed", String(view.only));
  byId("only").hidden = !isHighlighted;
  byId<HTMLInputElement>("link-traffic").checked = view.linkTraffic;
  byId("link-traffic-option").hidden = run.metadata.link_traffic.length === 0;
  for (const axis of ["order", "time"])
    byId(axis).setAttribute("aria-pressed", String(view.axis === axis));
  const boxes = run.metadata.kinds.flatMap((kind, index) => {
    if (run.counts[index] === 0) return [];
    const box = el("input", { type: "checkbox", name: kind });
    box.checked = !view.hidden.includes(kind);
    return [el("label", {}, box, kind, el("small", {}, formatCount(run.counts[index])))];
  });
  const focusedName = (document.activeElement as HTMLInputElement | null)?.name;
  byId("kinds").replaceChildren(...boxes);
  if (focusedName) byId("kinds").querySelector<HTMLElement>(`[name="${focusedName}"]`)?.focus();
}
