// DOM helpers. Strings are always inserted as text, never as markup, because payloads are untrusted.

type Child = Node | string;
type Options = {
  class?: string;
  title?: string;
  on?: Record<string, (event: Event) => void>;
  [attribute: string]: unknown;
};

/** Creates an element with the given attributes and children. */
export function el<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  options: Options = {},
  ...children: Child[]
): HTMLElementTagNameMap[K] {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(options)) {
    if (name === "on")
      for (const [type, listener] of Object.entries(options.on ?? {}))
        element.addEventListener(type, listener);
    else if (name.startsWith("aria-")) element.setAttribute(name, String(value));
    else if (value !== undefined && value !== false)
      element.setAttribute(name, value === true ? "" : String(value));
  }
  element.append(...children);
  return element;
}

/** Returns the first descendant that matches a selector. Throws if there is none. */
export function querySelector<T extends HTMLElement>(parent: HTMLElement, selector: string): T {
  const found = parent.querySelector<T>(selector);
  if (!found) throw new Error(`the page has no ${selector}`);
  return found;
}

/** Returns the element with this ID. Throws if there is none. */
export function byId<T extends HTMLElement>(id: string): T {
  const found = document.getElementById(id);
  if (!found) throw new Error(`the page has no ${id}`);
  return found as T;
}
