// Stores the document in the URL's fragment, which no server receives, and the last edited document in local storage.

import { type ScenarioDocument, call } from "./backend.ts";

/** Maximum length of a fragment. It is not compressed, so a short link cannot expand to a large text. */
const LENGTH_MAX = 1_000_000;
const DRAFT_KEY = "stormglass-draft";

/** Returns the fragment of a document. */
export function toFragment({ path, variant, text }: ScenarioDocument): string {
  return `#${new URLSearchParams({ path, ...(variant !== null && { variant }), text })}`;
}

/** Returns the document of a fragment, which has either its text or the name of a built-in scenario: `#scenario=raft`. */
export async function fromFragment(fragment: string): Promise<ScenarioDocument> {
  if (fragment.length > LENGTH_MAX) throw new Error("The link is too long.");
  const params = new URLSearchParams(fragment.slice(1));
  const [name, path, variant, text] = ["scenario", "path", "variant", "text"].map((it) => params.get(it));
  if (name !== null) return { ...await call("open", { name }), variant };
  if (text === null) throw new Error("The link contains no scenario.");
  return { path: path ?? "scenario.ron", variant, text };
}

/** Saves a document. Only an edit replaces the draft, so that following a link loses nothing. */
export function save(document: ScenarioDocument, isEdit: boolean): void {
  const fragment = toFragment(document);
  attempt(() => history.replaceState(null, "", fragment));
  if (isEdit) attempt(() => localStorage.setItem(DRAFT_KEY, fragment));
}

/** Returns the fragment of the last edited document. */
export function draft(): string | null {
  return attempt(() => localStorage.getItem(DRAFT_KEY));
}

/** Browsers can deny storage, and limit the rate of URL changes. */
function attempt<T>(work: () => T): T | null {
  try {
    return work();
  } catch {
    return null;
  }
}
