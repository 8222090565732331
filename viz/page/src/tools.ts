// The toolbar above the diagram: search, event type and node filters, and spacing.

import { el, the } from "./dom.ts";
import { parseNodes, printNodes } from "./lanes.ts";
import { copied } from "./panel.ts";
import type { Run } from "./run.ts";
import type { View } from "./view.ts";
import { many } from "./words.ts";

/** Debounce delay of the search field, in milliseconds. */
const PAUSE = 120;

/** Registers the toolbar's listeners. `change` receives each view update; an empty node list selects the default nodes. */
export function listen(run: () => Run, view: () => View, change: (change: Partial<View>) => void): void {
  const text = the<HTMLInputElement>("text");
  let wait = 0;
  text.addEventListener("input", () => {
    clearTimeout(wait);
    wait = window.setTimeout(() => change({ text: text.value }), PAUSE);
  });
  const nodes = the<HTMLInputElement>("nodes");
  nodes.addEventListener("change", () => change({ nodes: parseNodes(nodes.value, run().nodes) }));
  the("only").addEventListener("click", () => change({ only: !view().only }));
  for (const axis of ["order", "time"] as const) the(axis).addEventListener("click", () => change({ axis }));
  the("help").addEventListener("click", () => the<HTMLDialogElement>("keys").showModal());
  const link = the<HTMLButtonElement>("link");
  link.addEventListener("click", () => copied(link, location.href));
  the("kinds").addEventListener("change", (event) => {
    const { name, checked } = event.target as HTMLInputElement;
    const others = view().hidden.filter((kind) => kind !== name);
    change({ hidden: checked ? others : [...others, name] });
  });
}

/** Updates the toolbar with the current options and the number of visible events. */
export function show(run: Run, view: View, seen: number, isLit: boolean): void {
  const all = many(run.count);
  the("count").textContent = seen === run.count ? `${all} events` : `${many(seen)} of ${all} events`;
  const text = the<HTMLInputElement>("text");
  if (document.activeElement !== text) text.value = view.text;
  the<HTMLInputElement>("nodes").value = printNodes(view.nodes);
  the("only").setAttribute("aria-pressed", String(view.only));
  the("only").hidden = !isLit;
  for (const axis of ["order", "time"]) the(axis).setAttribute("aria-pressed", String(view.axis === axis));
  const boxes = run.about.kinds.flatMap((kind, place) => {
    if (run.counts[place] === 0) return [];
    const box = el("input", { type: "checkbox", name: kind });
    box.checked = !view.hidden.includes(kind);
    return [el("label", {}, box, kind, el("small", {}, many(run.counts[place])))];
  });
  const had = (document.activeElement as HTMLInputElement | null)?.name;
  the("kinds").replaceChildren(...boxes);
  if (had) the("kinds").querySelector<HTMLElement>(`[name="${had}"]`)?.focus();
}
