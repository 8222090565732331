// The controls for the variant and the protocol in the header, and for the seed and the parameters above the editor.

import { byId, el } from "../../../../viz/page/src/dom.ts";
import type { Analysis } from "./replies.ts";

/** Maximum number of parameters that get a control. */
const PARAMS_MAX = 24;

/** The changes that the controls request. Values are RON. */
export interface SettingChanges {
  setVariant(name: string | null): void;
  setProtocol(value: string): void;
  set(path: string[], value: string): void;
}

/** Renders the controls. An invalid scenario keeps the previous ones. */
export function showSettings(
  { variants, controls }: Analysis,
  variant: string | null,
  { setVariant, setProtocol, set }: SettingChanges,
): void {
  const focused = document.querySelector<HTMLInputElement>(
    ":is(#selection, #settings) :focus",
  )?.name;
  const labels: Element[] = [];
  const add = (
    name: string,
    value: string,
    change: (value: string) => void,
    options?: [value: string, label: string][],
  ) => {
    if (options?.every(([it]) => it !== value)) options.push([value, value]);
    const control = options
      ? el("select", { name }, ...options.map(([it, label]) => new Option(label, it)))
      : el("input", { name, spellcheck: "false" });
    control.value = value;
    control.onchange = () => change(control.value);
    labels.push(el("label", {}, `${name} `, control));
  };
  if (variants.length > 0 || variant !== null)
    add(
      "Variant",
      variant ?? "",
      (name) => setVariant(name || null),
      ["", ...variants].map((it) => [it, it || "none"]),
    );
  if (controls) {
    if (controls.protocol && !controls.interpreter)
      add(
        "Protocol",
        controls.protocol,
        setProtocol,
        controls.protocols.map(([it, description]) => [
          it,
          it === controls.protocol ? it : `${it}: ${description}`,
        ]),
      );
    add("Seed", controls.seed, (value) => set(["seed"], value));
    for (const [name, source] of controls.params.slice(0, PARAMS_MAX)) {
      add(name, source?.replace(/^"|"$/g, "") ?? "", (value) =>
        set(
          ["params", name],
          /^(-?[\d.]+|true|false|".*")$/.test(value) ? value : JSON.stringify(value),
        ),
      );
    }
  } else {
    labels.push(
      ...document.querySelectorAll(":is(#selection, #settings) label:not(:has([name=Variant]))"),
    );
  }
  byId("selection").replaceChildren(...labels.filter((it) => it.querySelector("select")));
  byId("settings").replaceChildren(...labels.filter((it) => !it.querySelector("select")));
  if (focused) document.querySelector<HTMLElement>(`[name="${CSS.escape(focused)}"]`)?.focus();
}
