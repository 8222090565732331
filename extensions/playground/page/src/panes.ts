// The tabs that show one pane at a time on a phone. A wider window shows the panes side by side.

import { byId } from "../../../../viz/page/src/dom.ts";
import { showPane } from "../../../../viz/page/src/stage.ts";

const PANES = ["side", "main", "source"] as const;
type Pane = (typeof PANES)[number];

/** Makes a pane the one that a phone shows. */
export function selectPane(selected: Pane): void {
  document.body.dataset.pane = selected;
  for (const pane of PANES) byId(`${pane}-tab`).ariaSelected = String(pane === selected);
}

/** Shows a pane at any width. */
export function revealPane(pane: Exclude<Pane, "main">): void {
  showPane(pane, true);
  selectPane(pane);
}

for (const pane of PANES) byId(`${pane}-tab`).onclick = () => selectPane(pane);
// The steps of a failure link to the diagram.
byId("summary").addEventListener("click", ({ target }) => {
  if ((target as Element).closest(".steps button")) selectPane("main");
});
