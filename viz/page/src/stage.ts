// The tabs of the stage, and the panes and menus that can be collapsed.

import { byId } from "./dom.ts";

const TABS = ["diagram", "animation", "waterfall", "charts"] as const;
export type Tab = (typeof TABS)[number];

/** Registers the listeners of the tabs and the menus. */
export function listenToTabs(select: (tab: Tab) => void): void {
  for (const tab of TABS) byId(`${tab}-tab`).onclick = () => select(tab);
  document.addEventListener("pointerdown", ({ target }) => {
    for (const menu of document.querySelectorAll<HTMLDetailsElement>(".menu"))
      menu.open &&= menu.contains(target as Node);
  });
  document.addEventListener("keydown", ({ key }) => {
    const menu = document.querySelector<HTMLDetailsElement>(".menu[open]");
    if (key !== "Escape" || !menu) return;
    menu.open = false;
    menu.querySelector("summary")?.focus();
  });
}

/** Shows the panel of one tab, and hides the tabs that have no content. */
export function showTab(selected: Tab, empty: Tab[]): void {
  for (const tab of TABS) {
    byId(tab).inert = tab !== selected;
    byId(`${tab}-tab`).ariaSelected = String(tab === selected);
    byId(`${tab}-tab`).hidden = empty.includes(tab);
  }
  byId("tools").hidden = selected !== "diagram";
}

/** Expands or collapses a pane, whose button then does the opposite. */
export function showPane(id: string, isShown: boolean): void {
  const button = byId(`toggle-${id}`);
  byId(id).hidden = !isShown;
  button.ariaExpanded = String(isShown);
  button.onclick = () => showPane(id, !isShown);
}
